// Package remote asks a running server for the commands that need one, such as health and
// backup, and words what goes wrong for whoever has typed them.
//
// It asks one thing after the other over an internal/client.Conn. Start with Dial and Ask in
// remote.go.
package remote
