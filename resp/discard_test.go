package resp

import "testing"

func TestDiscardFindsTheEndOfTheCommand(t *testing.T) {
	command := AppendCommandString(nil, "MSET", "", "a value\r\n$1\r\n", "k", "v")
	data := AppendCommandString(command, "PING")
	for from := len("*5\r\n"); from <= len(command); from++ {
		var c Collector
		used := 0
		for arrived := from; !c.Complete(); arrived++ {
			n, err := c.Take(data[used:arrived], nil)
			if used += n; err != nil || arrived > from && c.Bytes() > 0 {
				t.Fatalf("discarded at %d: %d bytes are kept, %v", from, c.Bytes(), err)
			}
			c.Discard()
		}
		if used != len(command) {
			t.Errorf("discarded at %d: the command ends at %d", from, used)
		}
	}
}
