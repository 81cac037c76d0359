package replicated

import (
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

func TestClientInsideANodeWaitsForTheCommit(t *testing.T) {
	d, _ := loneNode(t, t.TempDir())
	c, err := d.engine.NewClient()
	succeed(t, err)
	defer func() { succeed(t, c.Close()) }()
	testkit.AwaitReply(t, c, "OK", "SET", "ready", "yes")
	for i := range 50 {
		want := strconv.Itoa(i)
		reply, err := c.Do("SET", "k", want)
		if succeed(t, err); reply.Text() != "OK" {
			t.Fatalf("SET answers %v", reply)
		}
		reply, err = c.Do("GET", "k")
		if succeed(t, err); reply.Text() != want {
			t.Fatalf("GET answers %v, want %s", reply, want)
		}
	}
}
