package cli

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/remote"
)

func init() { systemtest.ClearSettings() }

func addressFlags(addr string) []string {
	host, port, _ := net.SplitHostPort(addr)
	return []string{"-h", host, "-p", port}
}

// execute runs a program with an empty environment, as in the image.
func execute(t *testing.T, program, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return executeIn(t, []string{}, program, stdin, args...)
}

func executeIn(t *testing.T, env []string, program, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, strings.NewReader(stdin), &out, &errs
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// expecter returns a function that runs "hyperkv cli" with some flags and more words, and checks what it prints and its exit code.
func expecter(t *testing.T, flags ...string) func(words, stdin, wantOut, wantErr string, wantCode int) {
	return func(words, stdin, wantOut, wantErr string, wantCode int) {
		t.Helper()
		out, errs, code := execute(t, testkit.Binary(t), stdin, slices.Concat([]string{"cli"}, flags, strings.Fields(words))...)
		if out != wantOut || !strings.Contains(errs, wantErr) || wantErr == "" && errs != "" || code != wantCode {
			t.Errorf("%s < %q: exit code %d, output %q, errors %q", words, stdin, code, out, errs)
		}
	}
}

func TestOutputIsThatOfRedisCLI(t *testing.T) {
	t.Parallel()
	s := testkit.StartRedis8(t)
	judge := filepath.Join(filepath.Dir(os.Getenv("REDIS8")), "redis-cli")
	const script = `FLUSHALL
SET k "a \"b\" \\ \n\t\x01 é"
GET k
GET none
SET 'it\'s' ""
MGET "it's" none k
3 INCR n
RPUSH l 1 2 3 4 5 6 7 8 9 10 11
LRANGE l 0 -1
LRANGE none 0 -1
HSET h a 1 b 2
HGETALL h
HGETALL none
SADD s x
SMEMBERS s
ZADD z 1.5 a 2 b
ZRANGE z 0 -1 WITHSCORES
XADD x 1-1 f v
XREAD STREAMS x 0
BLPOP none 0.01
EVAL "redis.setresp(3) return {true, false, {}, {{1}}}" 0
MULTI
SELECT 1
DBSIZE
EXEC
GET k
`
	for _, flags := range []string{"", "--raw -3", "--no-raw", "--no-raw -3", "--csv", "--csv -3", "--json", "--json -2"} {
		args := append(addressFlags(s.Addr), strings.Fields(flags)...)
		want, _, _ := execute(t, judge, script, args...)
		if !strings.Contains(want, "QUEUED") {
			t.Fatalf("redis-cli %s: %s", flags, want)
		}
		expecter(t, args...)("", script, want, "", 0)
	}
	for _, words := range []string{"LRANGE l -2 -1", "-n 1 DBSIZE", "-r 2 -i 0.01 ECHO --raw", "--scan --pattern l*", "--no-raw LOLWUT VERSION 1", "--no-raw UNSUBSCRIBE a b", "-x ECHO", "--quoted-json -x ECHO"} {
		want, _, _ := execute(t, judge, "a\x00\xff\n", append(addressFlags(s.Addr), strings.Fields(words)...)...)
		expecter(t, addressFlags(s.Addr)...)(words, "a\x00\xff\n", want, "", 0)
	}
}

func TestScripts(t *testing.T) {
	t.Parallel()
	files := systemtest.NewTLSFiles(t)
	tlsFlags, tlsPort := files.ServerFlags(t)
	socket := filepath.Join(t.TempDir(), "s")
	s := testkit.StartBinary(t, append(tlsFlags, "--requirepass", "sesame", "--unixsocket", socket)...)
	_, port, _ := net.SplitHostPort(s.Addr)
	const notANumber = "ERR value is not an integer or out of range\n"

	f := expecter(t, "-p", port, "-a", "sesame")
	f("SET k v", "", "OK\n", "", 0)
	f("INCR k", "", notANumber, "", 1)
	f("", "INCR k\r\n\n# a comment\nINCR n", notANumber+"1\n", "", 1)
	f("-e", "INCR k\nINCR n\n", "", notANumber, 1)
	f("", "MULTI\nINCR n\nSET k \"v\nEXEC\n", "OK\nQUEUED\n", "line 3: invalid arguments", 1)
	f("", "SET n 5\x006\n", "", "NUL byte", 1)
	f("", "GET n\nquit\nINCR n\n", "1\n", "", 0)
	f("", "CLIENT REPLY OFF\n", "", "not sent", 1)
	f("SYNC", "", "", "hyperkv export", 1)
	f("-3", "CLIENT TRACKING ON\nGET n\nINCR n\nPING\n", "OK\n1\n2\nPONG\n", "", 0)
	f("-n 99999 SET k wrong", "", "", "SELECT: ERR DB index is out of range", 1)
	f("-a wrong PING", "", "", "WRONGPASS", 1)
	f("help nosuch", "", "", `no command or group is called "nosuch"`, 1)
	f("-x", "", "", "Usage:", 1)
	f("-t -1 PING", "", "", "want a number of seconds", 1)
	big := strings.Repeat("0123456789", 300_000)
	f("-x SET big", big, "OK\n", "", 0)
	f("", "APPEND big "+big+"\nGET big\n", "6000000\n"+big+big+"\n", "", 0)

	f = expecter(t)
	f("-p "+port+" GET k", "", "NOAUTH Authentication required.\n", "", 1)
	f("-p "+port+" -n 3", "AUTH sesame\nSET k three\n", "OK\nOK\n", "", 0)
	f("-u redis://:sesame@"+s.Addr+"/3 GET k", "", "three\n", "", 0)
	f("-s "+socket+" -a sesame GET k", "", "v\n", "", 0)
	f("-c "+systemtest.WriteConfig(t, "port: "+port+"\nauth_password: sesame\n")+" -n 3 GET k", "", "three\n", "", 0)
	f("-p "+tlsPort+" SHUTDOWN", "", "", "add --tls", 1)
	expecter(t, files.ClientFlags()...)("-p "+tlsPort, "AUTH sesame\nGET k\nSHUTDOWN NOSAVE\n", "OK\nv\n", "", 0)
	systemtest.Exits(t, s, 0)
}

func TestRedirects(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 2, "--replication-factor", "1", "--cluster-proxy", "no")
	var script, want strings.Builder
	for i := range 20 {
		fmt.Fprintf(&script, "INCR %[1]d\nMULTI\nINCR t%[1]d\nINCR t%[1]d\nEXEC\n", i)
		want.WriteString("1\nOK\nQUEUED\nQUEUED\n1\n2\n")
	}
	flags := addressFlags(c.Nodes[0].Addr)
	expecter(t, flags...)("-c", script.String(), want.String(), "", 0)
	if out, _, code := execute(t, testkit.Binary(t), script.String(), append([]string{"cli"}, flags...)...); code != 1 || !strings.Contains(out, "MOVED ") {
		t.Errorf("without -c: exit code %d\n%s", code, out)
	}
}

// mockServer answers each line that is not a length as answer says, and hangs up on "close".
func mockServer(t *testing.T, answer func(line, ownAddress string) string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				reply := answer(lines.Text(), l.Addr().String())
				if reply == "close" {
					break
				}
				_, _ = io.WriteString(conn, reply)
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func runAgainst(t *testing.T, address, script string) (string, error) {
	var out strings.Builder
	err := Run(t.Context(), Options{
		Server: remote.Server{Network: "tcp", Address: address}, FollowRedirects: true, NodeTLS: func(string) (*tls.Config, error) { return nil, nil },
		In: strings.NewReader(script), Out: &out, Err: &out,
	})
	return out.String(), err
}

func TestLostReplyIsNotAskedForAgain(t *testing.T) {
	var received atomic.Int32
	address := mockServer(t, func(line, _ string) string {
		if line != "INCR" {
			return ""
		}
		received.Add(1)
		return "close"
	})
	_, err := runAgainst(t, address, "INCR\nINCR\n")
	if err == nil || !strings.Contains(err.Error(), "may have run") || received.Load() != 1 {
		t.Errorf("sent %d times: %v", received.Load(), err)
	}
}

func TestRedirectsAreBounded(t *testing.T) {
	var asked atomic.Int32
	address := mockServer(t, func(line, own string) string {
		if line == "ASKING" {
			asked.Add(1)
		}
		return map[string]string{"GET": "-ASK 1 " + own + "\r\n", "ASKING": "+OK\r\n", "MULTI": "+OK\r\n", "SET": "+QUEUED\r\n"}[line]
	})
	// The second GET is part of a transaction that has begun on this connection, and stays there.
	out, err := runAgainst(t, address, "GET\nMULTI\nSET\nGET\n")
	if !errors.Is(err, ErrReply) || strings.Count(out, "ASK 1") != 2 || asked.Load() != redirectsMax {
		t.Errorf("%d redirects, %v\n%s", asked.Load(), err, out)
	}
}
