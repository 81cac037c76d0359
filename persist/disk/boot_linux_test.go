package disk_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/disk"
)

// A volume is mounted, seen by two containers, and mounted anew. All of that happens in a mount namespace of the test's own.
func TestBootTellsAContainerFromANewMount(t *testing.T) {
	const variable = "HYPERKV_TEST_BOOT_OF"
	if dir := os.Getenv(variable); dir != "" {
		fmt.Println("boot:", disk.Boot(dir))
		return
	}
	testkit.Slow(t)
	inNamespace := func(script string) ([]byte, error) {
		command := exec.Command("unshare", "--mount", "sh", "-ec", script, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		command.Dir = t.TempDir()
		command.Env = append(os.Environ(), variable+"=volume")
		return command.CombinedOutput()
	}
	const volume = "mkdir volume; truncate -s 8M image; mkfs.ext4 -q image; mount -o loop image volume; "
	if out, err := inNamespace(volume); err != nil {
		testkit.Lacking(t, "a volume cannot be mounted here:", err, string(out))
	}
	out, err := inNamespace(volume + `"$@"; unshare --mount "$@"; unshare --mount sh -c 'mount --bind volume volume; "$@"' sh "$@"
		umount volume; mount -o loop image volume; "$@"`)
	var names []string
	for line := range strings.Lines(string(out)) {
		if name, found := strings.CutPrefix(line, "boot: "); found {
			names = append(names, name)
		}
	}
	if err != nil || len(names) != 4 || names[1] != names[0] || names[2] != names[0] || names[3] == names[0] {
		t.Errorf("%v\n%s", err, out)
	}
}
