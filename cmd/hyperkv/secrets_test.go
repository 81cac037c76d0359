package main

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
)

func TestWithoutSecrets(t *testing.T) {
	f := func(line, want string) { // _ stands for a space in a word
		t.Helper()
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "_", " ")
		}
		if have := strings.Join(withoutSecrets(newRootCommand(), words), " "); have != want {
			t.Errorf("%s: %s, want %s", line, have, want)
		}
	}
	f("redis.conf --RequirePass --x --port 1", "redis.conf --RequirePass *** --port 1")
	f("serve --requirepass_pw --masterauth=pw", "serve --requirepass ** --masterauth=**")
	f("--user app on >pw -@all --port 1", "--user *** ** *** ***** --port 1")
	f("--user=app_>pw --auth-password-file /run/pw", "--user=******* --auth-password-file /run/pw")
	f("config show --tls-key-file-pass pw", "config show --tls-key-file-pass **")
	f("health --user ops -a pw -p 1", "health --user ops -a ** -p 1")
	f("cluster -apw status --pass=pw", "cluster -a** status --pass=**")
	f("bench -qa pw --auth pw -ta", "bench -qa ** --auth ** -ta")
	f("top -u redis://u:p@w@db:1 -urediss://pw@db", "top -u redis://*****@db:1 -urediss://**@db")
	f("import --from=redis://:pw@a --from-password pw --password", "import --from=redis://***@a --from-password ** --password")

	for _, k := range config.Keys() {
		for _, name := range slices.Concat([]string{k.Name, k.Flag()}, strings.Fields(k.Redis), strings.Fields(k.Also)) {
			if !k.Secret {
				break
			}
			if have := withoutSecrets(newRootCommand(), []string{"--" + name, "pw"}); have[1] != "**" {
				t.Errorf("%q", have)
			}
		}
	}
}

func TestPasswordsLeaveTheProcessList(t *testing.T) {
	listed := func(pid int, want string) {
		t.Helper()
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err != nil {
			t.Skip("there is no /proc here")
		}
		if text := strings.ReplaceAll(string(line), "\x00", " "); strings.Contains(text, "HUSH") || !strings.Contains(text, want) {
			t.Errorf("the process list has %q", text)
		}
	}
	s := testkit.StartBinary(t, "--masterauth", "HUSH", "--user", "app", "on", ">HUSH", "+@all", "--worker-threads", "1")
	listed(s.PID, "--worker-threads 1")
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "AUTH", "app", "HUSH")
	if have := testkit.Must(t, c, "CONFIG", "GET", "masterauth").Elems[1].Text(); have != "HUSH" {
		t.Errorf("the server has masterauth %q", have)
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	tool := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"health", "--timeout", "10m", "-a", "HUSH", "-u", "redis://app:HUSH@" + silent.Addr().String()}})
	go func() {
		_, _ = tool.Wait(testkit.Patience)
		_ = silent.Close() // so that Accept does not wait for a tool that has ended
	}()
	defer tool.Kill()
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal("the tool has ended without connecting")
	}
	defer conn.Close()
	listed(tool.PID, "@"+silent.Addr().String())
}
