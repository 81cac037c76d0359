//go:build !race

package netio

func (*Server) publishTo(*loop) {}
