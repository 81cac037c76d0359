package netns

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

const isolatedVariable = "HYPERKV_TEST_ISOLATED"

// Isolated says that the process has a network and mounts of its own. So nothing that it sends can leave the
// machine, and all that it sets up ends with it.
var Isolated = os.Getenv(isolatedVariable) != ""

const probe = `ip netns add probe; ip link add probe type bridge; ip link add near type veth peer name far netns probe
ip netns exec probe nft 'add table ip probe; add chain ip probe in { type filter hook input priority 0; }'`

// Isolate runs the test binary again in new namespaces, with more arguments, and exits when that run has ended. It returns nil in the
// isolated process, and an error on a machine without namespaces.
func Isolate(moreArgs ...string) error {
	if Isolated {
		return nil
	}
	if said, err := inNamespaces("sh", "-ec", probe).CombinedOutput(); err != nil {
		return fmt.Errorf("%w %s", err, said)
	}
	cmd := inNamespaces(append(os.Args, moreArgs...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=1"), os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	os.Exit(0)
	return nil
}

func inNamespaces(words ...string) *exec.Cmd {
	cmd := shell(`mount -n -t tmpfs tmpfs /run; exec "$@"`, words...)
	cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNET | syscall.CLONE_NEWNS
	return cmd
}

// shell makes a command that does not outlive the tests.
func shell(script string, args ...string) *exec.Cmd {
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}
