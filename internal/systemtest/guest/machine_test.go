package guest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// hostPatience bounds a boot or a command by this machine's clock, which can run ten times faster than an emulated guest's.
const hostPatience = 30 * time.Minute

// A machine is a guest, with its disk. Owned by one test, whose subtests take turns.
type machine struct {
	owner  *testing.T // qemu ends with this test
	dir    string
	system string // the folder of the artifact

	qemu    *testkit.Process
	agent   net.Conn
	replies *bufio.Reader
}

// boot starts a new guest. Each file or folder in paths is in the guest's /mnt, and so is this test binary, as "client".
func boot(t *testing.T, paths ...string) *machine {
	t.Helper()
	m := &machine{owner: t, dir: t.TempDir(), system: system.folder(t)}
	client, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	const script = `
		qemu-img create -q -f qcow2 -b "$1/disk" -F raw disk
		install -D "$2" mnt/client
		[ $# = 2 ] || cp -a "${@:3}" mnt
		mke2fs -q -t ext4 -d mnt artifacts 4G
		rm -r mnt`
	prepare := exec.Command("bash", append([]string{"-ec", script, "prepare", m.system, client}, paths...)...)
	prepare.Dir = m.dir
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("prepare the guest's disks: %v\n%s", err, out)
	}
	m.powerOn(t)
	return m
}

// needGuest skips the test unless it was asked for, and lets it run beside the others.
func needGuest(t *testing.T) {
	t.Helper()
	if !*enabled {
		t.Skip("runs in make test-guest")
	}
	t.Parallel()
}

// accelerator returns qemu's flags for the CPU. An emulated guest's clock counts instructions, so neither the
// emulator's slowness nor a busy host causes a timeout in the guest. That clock is practical only with one CPU.
func accelerator() []string {
	if kvm, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0); err == nil {
		kvm.Close()
		return strings.Fields("-accel kvm -cpu host -smp 2")
	}
	return strings.Fields("-accel tcg,tb-size=1024 -icount shift=0 -cpu Westmere -smp 1")
}

// powerOn starts qemu, and waits until the guest has booted. qemu ends when the guest reboots.
func (m *machine) powerOn(t *testing.T) {
	t.Helper()
	// Beside the root and the console, these spare the emulator. Without nokaslr and norandmaps, it translates code anew for each process.
	const kernelArgs = "root=/dev/vda rw console=ttyS0 quiet no_timer_check tsc=reliable mitigations=off nokaslr norandmaps init_on_alloc=0 cryptomgr.notests"
	m.qemu = testkit.StartProcess(m.owner, testkit.ProcessSpec{Program: "qemu-system-x86_64", Dir: m.dir, Args: append(accelerator(),
		"-nodefaults", "-display", "none", "-nic", "none", "-no-reboot", "-m", "4G", "-device", "virtio-rng-pci",
		"-kernel", m.system+"/kernel", "-initrd", m.system+"/initrd", "-append", kernelArgs,
		"-serial", "file:console", "-serial", "file:writer",
		"-drive", "file=disk,format=qcow2,if=virtio,cache=unsafe", "-drive", "file=artifacts,format=raw,if=virtio,readonly=on",
		"-chardev", "socket,id=agent,path=agent,server=on,wait=off",
		"-device", "virtio-serial", "-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0")})
	if !testkit.Poll(hostPatience, func() bool { return !m.qemu.Running() || m.connect() }) || !m.qemu.Running() {
		t.Fatalf("the guest has not booted: %s\n%s", m.qemu.Log(), m.serial("console"))
	}
	m.sh(t, "systemctl is-system-running --wait || systemctl --failed")
}

// connect reports whether the guest's agent answers. If so, the next reply is that to the next request.
func (m *machine) connect() bool {
	conn, err := net.Dial("unix", filepath.Join(m.dir, "agent"))
	if err != nil {
		return false
	}
	// The byte 0xff resets the agent's parser. Replies to earlier attempts may come first.
	id := fmt.Sprint(time.Now().UnixMicro())
	fmt.Fprintf(conn, "\xff"+`{"execute": "guest-sync", "arguments": {"id": %s}}`, id)
	_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
	for replies := bufio.NewReader(conn); ; {
		line, err := replies.ReadString('\n')
		if err != nil {
			conn.Close()
			return false
		}
		if strings.Contains(line, id) {
			m.agent, m.replies = conn, replies
			m.owner.Cleanup(func() { conn.Close() })
			return true
		}
	}
}

// cutPower ends qemu at once. The guest loses its page cache, and keeps what it has written to its disk.
func (m *machine) cutPower() { m.qemu.Stop() }

func (m *machine) reboot(t *testing.T) {
	t.Helper()
	m.sh(t, "systemd-run --on-active=2 --timer-property=AccuracySec=1s systemctl reboot")
	if _, err := m.qemu.Wait(hostPatience); err != nil {
		t.Fatalf("the guest does not shut down: %v\n%s", err, m.serial("console"))
	}
	m.powerOn(t)
}

// serial returns what the guest has written to a serial port since it was powered on.
func (m *machine) serial(name string) string {
	text, _ := os.ReadFile(filepath.Join(m.dir, name)) // qemu makes the file, unless qemu has failed
	return string(bytes.ReplaceAll(text, []byte("\r"), nil))
}

// call sends one request of the guest agent's protocol, and decodes its result.
func (m *machine) call(command string, arguments map[string]any, result any) error {
	_ = m.agent.SetDeadline(time.Now().Add(hostPatience))
	if err := json.NewEncoder(m.agent).Encode(map[string]any{"execute": command, "arguments": arguments}); err != nil {
		return err
	}
	line, err := m.replies.ReadBytes('\n')
	if err != nil {
		return err
	}
	reply := struct {
		Return any
		Error  *struct{ Desc string }
	}{Return: result}
	if err := json.Unmarshal(line, &reply); err != nil || reply.Error == nil {
		return err
	}
	return fmt.Errorf("%s: %s", command, reply.Error.Desc)
}

// execute runs a bash script as root in the guest, and returns its standard output and its exit code.
func (m *machine) execute(script string) (output string, code int, err error) {
	var started struct{ PID int }
	if err := m.call("guest-exec", map[string]any{"path": "/bin/bash", "arg": []string{"-c", script}, "capture-output": true}, &started); err != nil {
		return "", 0, err
	}
	var status struct {
		Exited           bool
		ExitCode, Signal int
		Output           []byte `json:"out-data"`
	}
	for pause, end := 50*time.Millisecond, time.Now().Add(hostPatience); !status.Exited; pause = min(pause*5/4, 2*time.Second) {
		if time.Now().After(end) {
			return "", 0, fmt.Errorf("the script still runs after %v", hostPatience)
		}
		time.Sleep(pause)
		if err := m.call("guest-exec-status", map[string]any{"pid": started.PID}, &status); err != nil {
			return "", 0, err
		}
	}
	return string(status.Output), max(status.ExitCode, status.Signal), nil
}
