package shell

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestShellReadsTheWordsBack(t *testing.T) {
	words := []string{"plain", "/var/lib/données", "", "two words", "it's", `"$HOME"`, "`id`;*", "~", "[::1]:6379", "a\nb", `back\slash`, "#1", "\xff"}
	out, err := exec.Command("sh", "-c", `printf '%s\0' `+Join(words...)).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
		t.Errorf("the shell reads %q, %v", got, err)
	}
	if line := Join("hyperkv", "check", Path("-data"), "--to=s3://bucket/x"); line != "hyperkv check ./-data --to=s3://bucket/x" {
		t.Error(line)
	}
}
