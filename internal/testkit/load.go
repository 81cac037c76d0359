package testkit

import (
	"testing"

	"hyperkv/resp"
)

// Load sends n commands in a pipeline and wants OK to each.
func Load(t testing.TB, c *Conn, n int, command func(i int) []string) {
	t.Helper()
	const depth = 500
	var batch []byte
	for from := 0; from < n; from += depth {
		count := min(depth, n-from)
		batch = batch[:0]
		for i := range count {
			batch = resp.AppendCommandString(batch, command(from+i)...)
		}
		if err := c.Write(batch); err != nil {
			t.Fatal(err)
		}
		for range count {
			if v, err := c.Receive(Patience); err != nil || v.Err() != nil {
				t.Fatalf("%v, %v", v, err)
			}
		}
	}
}
