package proxy

import (
	"bytes"
	"strconv"

	"hyperkv/engine"
	"hyperkv/resp"
)

// A command that may block is alone in its job. engine/cluster_resume.go says how such a command goes from leader to leader.

var handedBackPrefix = []byte("*3\r\n")

func appendWait(request []byte, w *engine.ForwardedWait) []byte {
	return resp.AppendCommandString(request, "CLUSTER", "PROXY", "WAIT", strconv.FormatInt(w.MillisLeft(), 10))
}

// takeBack reports whether a reply hands a blocked command back, and prepares the errand for the next leader if it does.
func (l *link) takeBack(e *engine.Errand, reply []byte) bool {
	if e.Wait == nil {
		return false
	}
	if rest, found := bytes.CutPrefix(reply, handedBackPrefix); !found || !bytes.HasPrefix(rest, l.elsewhere) {
		return false
	}
	v, _, _ := resp.ReadValue(reply) // the connection has read the whole reply
	e.Wait.Resume(v.Elems[1].Int)
	e.Request = []byte(v.Elems[2].Text())
	return true
}

// passOnWithdrawal closes the sending side of the link once the wait is withdrawn. The leader then answers at once.
func (l *link) passOnWithdrawal(e *engine.Errand) error {
	if e.Wait == nil || l.halfClosed || !e.Wait.Withdrawn.Load() {
		return nil
	}
	l.halfClosed = true
	return l.conn.CloseWrite()
}
