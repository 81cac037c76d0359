package embedded_test

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestScriptsWithoutKeys(t *testing.T) {
	for _, shards := range []string{"1", "2", "64"} {
		kv := open(t, map[string]string{"worker_threads": shards})
		sha := testkit.Must(t, kv, "SCRIPT", "LOAD", "return 1").Text()
		testkit.Must(t, kv, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
		for _, command := range [][]string{{"EVAL", "return 1", "0"}, {"EVAL_RO", "return 1", "0"}, {"EVALSHA", sha, "0"}, {"FCALL", "f", "0"}} {
			testkit.Expect(t, kv, "(integer) 1", command...)
		}
	}
}
