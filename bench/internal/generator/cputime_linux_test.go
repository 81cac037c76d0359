package generator

import (
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// What a process does in less than a hundredth of a second counts, and only its own.
func TestProcessCPUIsFine(t *testing.T) {
	server, target := startRedis(t)
	before, err := ProcessCPU(server.PID)
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(20 * time.Millisecond); time.Now().Before(end); { // not the server's
	}
	c, err := Dial(t.Context(), target, testkit.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Do("PING"); err != nil {
		t.Fatal(err)
	}
	after, err := ProcessCPU(server.PID)
	if spent := after - before; err != nil || spent <= 0 || spent > 20*time.Millisecond {
		t.Errorf("a PING took %v of CPU, %v", spent, err)
	}
	if spent, err := ProcessCPU(1 << 23); err == nil {
		t.Errorf("a process that is not there spent %v", spent)
	}
}
