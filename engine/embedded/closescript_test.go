package embedded_test

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestCloseEndsALoopingScript(t *testing.T) {
	kv := open(t, map[string]string{"shutdown_timeout": "1", "busy_reply_threshold": "1"})
	go func() { _, _ = kv.Do("EVAL", "while true do end", "1", "k") }()
	testkit.Eventually(t, "BUSY", func() bool {
		v, err := kv.Do("PING")
		return err != nil || v.Err() != nil
	})
	if err := kv.Close(); err != nil {
		t.Error(err)
	}
}
