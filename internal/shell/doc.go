// Package shell writes the commands that messages suggest, so that they can be pasted into a POSIX shell.
//
// Start with Join.
package shell
