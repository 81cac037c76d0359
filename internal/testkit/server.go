package testkit

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// StartPatience bounds how long a server may take until it answers PING.
var StartPatience = Patience

// portAttempts bounds the retries when somebody else takes a free port
// between our looking and the server's binding it.
const portAttempts = 5

// A Server is a Process that has answered PING. Safe for concurrent use.
type Server struct {
	*Process
	Network string // "tcp"
	Addr    string // "127.0.0.1:port"
}

// Target returns the server as a target for transcripts.
func (s *Server) Target(name string) Target { return Address(name, s.Network, s.Addr) }

// Restart starts a server again that has ended, with the same words on the same port.
func (s *Server) Restart(t testing.TB) *Server {
	t.Helper()
	if _, err := s.Wait(StartPatience); err != nil {
		t.Fatal(err)
	}
	again, err := launchAt(t, s.Addr, s.spec)
	if err != nil {
		t.Fatal(err)
	}
	return again
}

// LaunchServer starts a server by the spec that is made for a free loopback port, and waits until
// the server answers PING there. A server that ends before it answers is an error, which has its log.
func LaunchServer(t testing.TB, spec func(port int) ProcessSpec) (*Server, error) {
	t.Helper()
	for attempt := 1; ; attempt++ {
		port := FreePort(t)
		s, err := launchAt(t, "127.0.0.1:"+strconv.Itoa(port), spec(port))
		if err == nil {
			return s, nil
		}
		taken := errors.Is(err, errPortTaken) || strings.Contains(strings.ToLower(s.Log()), "address already in use")
		if !taken || attempt == portAttempts {
			return nil, err
		}
	}
}

// launchAt starts a server and waits until it answers at an address. After an error the server is
// returned too, stopped.
func launchAt(t testing.TB, addr string, spec ProcessSpec) (*Server, error) {
	t.Helper()
	s := &Server{Process: StartProcess(t, spec), Network: "tcp", Addr: addr}
	if err := s.awaitPong(StartPatience); err != nil {
		s.Stop()
		return s, fmt.Errorf("%s at %s: %w\n%s", s.spec.Program, addr, err, s.Log())
	}
	return s, nil
}

// awaitPong polls until the server answers PING, or its process ends.
func (s *Server) awaitPong(patience time.Duration) error {
	deadline := time.Now().Add(patience)
	for {
		if !s.Running() {
			return errors.New("ended before it answered PING")
		}
		err := Ping(s.Network, s.Addr, time.Second)
		if err == nil && s.loadsBehindPassword() {
			err = errors.New("still loading")
		}
		if err == nil {
			// Somebody else's server may have taken the port, and ours not have come to it yet.
			if pid := processID(s.Network, s.Addr); !s.Running() || pid != 0 && pid != s.PID {
				return errPortTaken
			}
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no answer to PING after %v: %w", patience, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// loadsBehindPassword reports whether a server with a password in its flags is still loading. Without the password it says only NOAUTH.
func (s *Server) loadsBehindPassword() bool {
	at := slices.IndexFunc(s.spec.Args, func(arg string) bool { return arg == "--requirepass" || arg == "--auth-password" })
	if at < 0 || at+1 == len(s.spec.Args) {
		return false
	}
	conn, err := Dial(s.Network, s.Addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_, _ = conn.Do("AUTH", s.spec.Args[at+1]) // PING shows the outcome
	v, _ := conn.Do("PING")
	return strings.HasPrefix(v.Text(), "LOADING")
}

var errPortTaken = errors.New("somebody else has taken the port")

// processID asks a server which process it is; 0 if it does not say.
func processID(network, addr string) (pid int) {
	conn, err := Dial(network, addr)
	if err != nil {
		return 0
	}
	defer conn.Close()
	info, err := conn.Do("INFO", "server")
	if err != nil {
		return 0
	}
	_, line, _ := strings.Cut(info.Text(), "process_id:")
	line, _, _ = strings.Cut(line, "\r\n")
	pid, _ = strconv.Atoi(line)
	return pid
}

// Ping opens a connection, asks PING as an inline command, and closes it again.
// Any error reply counts as alive too (a password may be required).
func Ping(network, addr string, patience time.Duration) error {
	conn, err := net.DialTimeout(network, addr, patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return err
	}
	answer := make([]byte, 64)
	n, err := conn.Read(answer)
	if err != nil {
		return err
	}
	if answer[0] != '+' && answer[0] != '-' {
		return fmt.Errorf("unexpected answer to PING: %q", answer[:n])
	}
	if bytes.HasPrefix(answer[:n], []byte("-LOADING")) {
		return errors.New("still loading")
	}
	return nil
}
