package storage

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Short commands that make large values wait for room one by one, also in a pipeline.
func TestPipelineOfLargeValuesStaysWithinLimit(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const values = 60 // nearly five times the limit
	f := func(command string, settings ...string) {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			_, name := pretend()
			s := start(t, name, append(settings, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)...)
			s.do(fmt.Sprint("SETRANGE {k}source ", bulkyBytes, " end"))
			s.push("{k}list", bulkyBytes)
			dump := testkit.Must(t, s, "DUMP", "{k}source").Text()
			for range 10 { // short replies make bursts long
				s.do("EXISTS none")
			}
			// The last command is in the same burst as those before it, and sees what they have left.
			var pipeline [][]string
			for i := range values {
				args := words(fmt.Sprintf(command, i))
				if args[0] == "RESTORE" {
					args = append(args, dump)
				}
				pipeline = append(pipeline, args)
			}
			s.sendAll(append(pipeline, []string{"INFO", "memory"}))
			for range values {
				if v, err := s.Receive(patience); err != nil || v.Err() != nil {
					t.Fatal(v, err)
				}
			}
			info, err := s.Receive(patience)
			if err != nil {
				t.Fatal(err)
			}
			if used := factIn(t, info.Text(), "used_memory_dataset"); used > smallLimit*3/2 {
				t.Errorf("the data takes %d bytes of %d", used, smallLimit)
			}
			s.expect("DBSIZE", fmt.Sprint(values+2))
		})
	}
	f(fmt.Sprintf("SETRANGE {k}%%d %d end", bulkyBytes))
	f(fmt.Sprintf("SETBIT k%%d %d 1", 8*bulkyBytes))
	f(fmt.Sprintf("BITFIELD k%%d GET u8 0 SET u8 #%d 1", bulkyBytes))
	f("COPY {k}source k%d")
	f("BITOP NOT {k}%d {k}source")
	f("SORT {k}list BY nosort STORE {k}%d")
	f("RESTORE k%d 0")
	script := fmt.Sprintf(`EVAL "return redis.call('setrange', KEYS[1], %d, 'end')" 1 {k}%%d`, bulkyBytes)
	f(script)
	f(script, "shard_inline=no") // all scripts wait for their shard together
}
