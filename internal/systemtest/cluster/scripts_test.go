package cluster

import (
	"syscall"
	"testing"

	"hyperkv/internal/topology"
)

func TestEvalshaAfterRollingRestart(t *testing.T) {
	tell(t, 3, "", func(s story) {
		flushed := s.client(a).ask(`SCRIPT LOAD "return 'flushed'"`)
		s.client(c).expect("EVALSHA "+flushed+" 0", "flushed")
		s.client(b).expect("SCRIPT FLUSH", "OK")
		s.client(a).expect("SCRIPT EXISTS "+flushed, "[0]")

		sha := s.client(a).ask(`SCRIPT LOAD "return redis.call('incr', KEYS[1])"`)
		const ofTwo = "7f923f79fe76194c868d7e1d0820de36700eb649"
		s.client(b).expect(`MULTI;SCRIPT LOAD "return 2";EXEC`, "OK; QUEUED; ["+ofTwo+"]")
		s.client(c).expect("EVALSHA "+ofTwo+" 0", "2")
		for node := range 3 {
			s.signal(syscall.SIGTERM, node)
			s.ends(node, 0, "")
			s.Start(s, node)
			s.client(node).expect("SCRIPT EXISTS "+sha+" "+ofTwo+" "+flushed, "[1 1 0]")
			s.Await(s, "the node to catch up", func(st *topology.Status) bool { return st.CaughtUp() == nil })
		}
		s.client(a).expect("EVALSHA "+sha+" 1 n", "1")
	})
}

func TestNodeThatWasCutOffLearnsScripts(t *testing.T) {
	tell(t, 3, "--cluster-election-timeout 500", func(s story) {
		x := s.client(a)
		flushed := x.ask(`SCRIPT LOAD "return 1"`)
		s.signal(syscall.SIGSTOP, c)
		x.inline().AwaitStatus("node c to be out of reach", func(st *topology.Status) bool {
			n, _ := st.Topology.Find("c")
			return !st.Reports[n.ID].Reachable
		})
		x.expect("SCRIPT FLUSH", "OK")
		sha := x.ask(`SCRIPT LOAD "return 2"`)
		s.signal(syscall.SIGCONT, c)
		for _, node := range []int{c, b, a} {
			s.client(node).awaits("SCRIPT EXISTS "+flushed+" "+sha, "[0 1]")
		}
	})
}
