package embedded_test

import (
	"bytes"
	"runtime"
	"testing"
	"weak"

	"hyperkv/internal/testkit"
)

func TestIdleShardKeepsNoBufferOfItsLastCommands(t *testing.T) {
	l := newLab(t, 1, epoch)
	defer l.Close()
	play := func(command string) weak.Pointer[byte] {
		buffer := append(make([]byte, 0, 1<<20), command...)
		if err := l.NewReplayer(0, 1).Play(0, bytes.Fields(buffer), false); err != nil {
			t.Fatal(err)
		}
		return weak.Make(&buffer[0])
	}
	for _, command := range []string{"RPUSH list a", "SET string a"} {
		buffer := play(command)
		testkit.Eventually(t, "the buffer of "+command+" to be collected", func() bool {
			runtime.GC()
			return buffer.Value() == nil
		})
	}
}
