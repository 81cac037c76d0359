package testkit

import (
	"errors"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"sync"
	"testing"
)

// Ports for servers lie below those that the system hands out by itself, and so does the cluster port 10,000 above.
// Otherwise any listener or outgoing connection could take a port before its server binds it, or while that restarts.
const portFirst, portCount = 12000, 9000

// portClaims keep other test processes from choosing the ports of this one. Each is a socket in Linux's abstract
// namespace, which ends with the process.
var portClaims sync.Map

// FreePort returns a loopback port that nobody listens on, and that no other test is given.
func FreePort(t testing.TB) int {
	t.Helper()
	port, err := freePort()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func freePort() (int, error) {
	for range portCount {
		port := portFirst + rand.IntN(portCount)
		if !claimPort(port) {
			continue
		}
		if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.New("no port is free")
}

func claimPort(port int) bool {
	var claim net.Listener
	if runtime.GOOS == "linux" {
		var err error
		if claim, err = net.Listen("unix", "@hyperkv-testkit-port-"+strconv.Itoa(port)); err != nil {
			return false
		}
	}
	_, taken := portClaims.LoadOrStore(port, claim)
	return !taken
}
