package migration

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// An RDB file has the TTLs of set members for HyperKV, and Redis and Valkey load it all the same.
func TestMemberTTLsInRDBFiles(t *testing.T) {
	t.Parallel()
	const members, deadline = 60_000, "4000000000000"
	for _, name := range backend.Names() {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			flags := []string{"--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes", "--storage-backend", name}
			from, to := systemtest.StartDurable(t, dir, "everysec", 3, flags...), systemtest.StartWithDebug(t, 2)
			c := testkit.Connect(t, from)
			testkit.Must(t, c, "EVAL", fmt.Sprintf(`for i = 1, %d do
				local member = string.rep("m", 100) .. i
				redis.call("SADD", KEYS[1], member)
				if i %% 2 == 0 then redis.call("SPEXPIREAT", KEYS[1], %s + i, "MEMBERS", 1, member) end
			end`, members, deadline), "1", "large")
			run(t, c, "SADD small 1 2\nSPEXPIREAT small "+deadline+" MEMBERS 1 1\nPEXPIREAT small "+deadline+"\nSET after v")
			want := digest(t, from)
			from.Stop()
			from = from.Restart(t) // so that a backend has the values on disk only

			var files []string
			export := func(source ...string) {
				files = append(files, filepath.Join(t.TempDir(), "dump.rdb"))
				systemtest.Contains(t, systemtest.Succeeds(t, append([]string{"export", "-o", files[len(files)-1]}, source...)...), "set members with TTLs")
			}
			export("--from", from.Addr)
			export(files[0])
			from.Stop()
			export(dir)
			for _, file := range files {
				systemtest.Succeeds(t, "import", file, "--to", to.Addr, "--flush")
				for _, s := range []*testkit.Server{testkit.StartRedis8(t, "--dir", filepath.Dir(file)), testkit.StartValkey9(t, "--dir", filepath.Dir(file))} {
					testkit.AwaitReply(t, testkit.Connect(t, s), strconv.Itoa(members), "SCARD", "large")
					testkit.Expect(t, testkit.Connect(t, s), "(integer) "+deadline, "PEXPIRETIME", "small")
					s.Kill()
				}
				for _, s := range []*testkit.Server{to, systemtest.StartDurable(t, filepath.Dir(file), "no", 2, flags...)} {
					testkit.Expect(t, testkit.Connect(t, s), "1) (integer) "+deadline+"\n2) (integer) -1", "SPEXPIRETIME", "small", "MEMBERS", "2", "1", "2")
					if have := digest(t, s); have != want {
						t.Errorf("%s gives the digest %s, want %s", file, have, want)
					}
				}
			}
		})
	}
}

// A Redis refuses the payload of such a set, and as a replica still gets its members.
func TestMemberTTLsInPayloads(t *testing.T) {
	t.Parallel()
	s, redis := systemtest.StartWithDebug(t, 2), testkit.StartRedis8(t)
	c, r := testkit.Connect(t, s), testkit.Connect(t, redis)
	run(t, c, "SADD s a b\nSPEXPIREAT s 4000000000000 MEMBERS 1 a")
	payload := strings.Clone(testkit.Must(t, c, "DUMP", "s").Text())
	systemtest.Contains(t, testkit.Ask(t, r, "RESTORE", "s", "0", payload), "Bad data format")
	systemtest.Follow(t, r, s.Addr)
	testkit.AwaitReply(t, r, "(integer) 2", "SCARD", "s")
	testkit.Must(t, c, "RESTORE", "copy", "0", payload)
	testkit.Expect(t, c, "1) (integer) 4000000000000", "SPEXPIRETIME", "copy", "MEMBERS", "1", "a")
	testkit.AwaitReply(t, r, "(integer) 2", "SCARD", "copy")
}
