package storage

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/datadir"
)

func tryBackUp(t testing.TB, dir, dest string) (string, error) {
	return tool(func(out *strings.Builder, meter *progress.Meter) error {
		return (&datatools.Source{Dir: dir, Meter: meter}).Backup(t.Context(), out, dest)
	})
}

func backUp(t testing.TB, dir, dest string) {
	t.Helper()
	if said, err := tryBackUp(t, dir, dest); err != nil {
		t.Fatal(said)
	}
}

// restoreSays restores a backup, with success or without, and returns the output, which must have a text.
func restoreSays(t testing.TB, from, dir string, force, succeeds bool, text string) string {
	t.Helper()
	said, err := tool(func(out *strings.Builder, meter *progress.Meter) error {
		return datatools.Restore(t.Context(), out, meter, from, dir, force)
	})
	if (err == nil) != succeeds || !strings.Contains(said, text) {
		t.Fatalf("want success=%t and %q:\n%s", succeeds, text, said)
	}
	return said
}

// textBetween returns the text from the first begin up to the next end.
func textBetween(t testing.TB, text, begin, end string) string {
	t.Helper()
	_, rest, found := strings.Cut(text, begin)
	if !found {
		t.Fatalf("there is no %q in:\n%s", begin, text)
	}
	rest, _, _ = strings.Cut(rest, end)
	return rest
}

// runAsPrinted gives a command of a message to a shell. In place of running, hyperkv prints its arguments, which are returned.
func runAsPrinted(t testing.TB, message, begin, end string) []string {
	t.Helper()
	line := textBetween(t, message, begin, end)
	out, err := exec.Command("sh", "-c", `hyperkv() { printf '%s\n' "$@"; }; `+line).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
}

func backupOfKey(t testing.TB, name, value string) string {
	dir := quickDir(t)
	storeKey(t, name, dir, value)
	backup := filepath.Join(quickDir(t), "backup")
	backUp(t, dir, backup)
	return backup
}

const movedAside = "what was there before is in "

func TestBackupAndRestoreOnAVolume(t *testing.T) {
	dir, backup, volume := quickDir(t), quickDir(t), quickDir(t)
	storeKey(t, "memory", dir, "backup")
	writeFiles(t, backup, "lost+found/#1")
	writeFiles(t, volume, "lost+found/#1")
	before, err := os.Stat(volume)
	must(t, err)
	backUp(t, dir, backup)
	restoreSays(t, backup, volume, false, true, "")
	hasKey(t, "memory", volume, "backup")

	storeKey(t, "memory", volume, "later")
	restoreSays(t, backup, volume, false, false, "is not empty")
	aside := textBetween(t, restoreSays(t, backup, volume, true, true, ""), movedAside, "\n")
	hasKey(t, "memory", volume, "backup")
	restoreSays(t, aside, volume, true, true, "")
	hasKey(t, "memory", volume, "later")
	if now, err := os.Stat(volume); err != nil || !os.SameFile(before, now) || filesIn(t, volume)["lost+found/#1"] == "" {
		t.Errorf("the volume was replaced: %v", err)
	}

	// A restore was killed between two renames.
	writeFiles(t, volume, datadir.IncompleteName)
	startRefused(t, "is incomplete", "memory", "data_dir="+volume)
	checkSays(t, volume, false, false, "is incomplete")
	restoreSays(t, backup, volume, true, true, "")
	hasKey(t, "memory", volume, "backup")
}

func TestRestoreKeepsFoldersOnOtherDisks(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		for _, kind := range []string{name, "memory"} { // the backup of a running server is a snapshot
			backup, disk, logs := backupOfKey(t, kind, "backup"), quickDir(t), quickDir(t)
			dir := linkedTo(t, datadir.Backend, disk)
			must(t, os.Symlink(logs, filepath.Join(dir, datadir.Journal)))
			restoreSays(t, backup, dir, false, true, "is still a link to "+disk)
			storeKey(t, name, dir, "later")
			writeFiles(t, logs, "notes.txt")

			before := filesIn(t, disk)
			_, err := tool(func(out *strings.Builder, meter *progress.Meter) error {
				return datatools.RestoreWith(out, meter, dir, true, func(string) error { return errors.New("the download broke") })
			})
			after := filesIn(t, disk)
			if delete(before, "hyperkv.lock"); err == nil || len(after) != len(before)+1 {
				t.Fatalf("a failed restore has changed the disk: %v", err)
			}

			said := restoreSays(t, backup, dir, true, true, "--storage-backend "+name)
			hasKey(t, name, dir, "backup")
			hasKey(t, name, textBetween(t, said, movedAside, "\n"), "later")
			if datadir.GuessBackend(disk) != name || filesIn(t, logs)["notes.txt"] == "" || !datadir.OnOwnVolume(filepath.Join(dir, datadir.Backend)) {
				t.Error("the backend has left its disk, or a foreign file was moved")
			}
		}
	})
}

func TestRestoreOverAMountedBackend(t *testing.T) {
	dir := quickDir(t)
	mountSmallDisk(t, dir)
	storeKey(t, anyReal(t), dir, "later")
	said := restoreSays(t, backupOfKey(t, anyReal(t), "backup"), dir, true, true, "is still a mount point")
	hasKey(t, anyReal(t), dir, "backup")
	hasKey(t, anyReal(t), textBetween(t, said, movedAside, "\n"), "later")
}

func TestADataDirectoryIsNoUnfinishedBackup(t *testing.T) {
	dir, dest := quickDir(t), filepath.Join(quickDir(t), "data")
	storeKey(t, "memory", dir, "v")
	storeKey(t, "memory", dest+".partial", "mine")
	before := filesIn(t, dest+".partial")
	if said, _ := tryBackUp(t, dir, dest); !strings.Contains(said, "is in the way") {
		t.Error(said)
	}
	restoreSays(t, dir, dest, true, false, "is in the way")
	if !maps.Equal(before, filesIn(t, dest+".partial")) {
		t.Error("the data directory has changed")
	}
}

// The user of the service owns the data directory, and may not write to the folder above it.
func TestRestoreAsTheServiceUser(t *testing.T) {
	testkit.Slow(t)
	parent := quickDir(t)
	dir, backup, program := filepath.Join(parent, "data"), filepath.Join(parent, "backup"), filepath.Join(parent, "hyperkv")
	storeKey(t, "memory", dir, "later")
	must(t, os.Rename(backupOfKey(t, "memory", "backup"), backup))
	restore := testkit.ProcessSpec{Args: []string{"restore", backup, dir, "--force"}}
	if os.Geteuid() == 0 { // root may write everywhere
		const nobody = 65534
		if out, err := exec.Command("sh", "-c", `cp "$1" "$2" && chown -R 65534:65534 "$3" "$4"`, "sh", testkit.Binary(t), program, dir, backup).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		restore.Program, restore.Attr = program, syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	must(t, os.Chmod(parent, 0o555))
	said, code := testkit.RunProcess(t, restore)
	if err := os.Chmod(parent, 0o700); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v: %s", code, err, said)
	}
	hasKey(t, "memory", dir, "backup")
	hasKey(t, "memory", textBetween(t, said, movedAside, "\n"), "later")
}

func TestSuggestedCommandsWorkAsPrinted(t *testing.T) {
	testkit.Slow(t)
	name, dir := anyReal(t), filepath.Join(quickDir(t), "it's $my data")
	serves := func(args []string) {
		t.Helper()
		s := testkit.StartBinary(t, args[1:]...)
		p := process{client{testkit.Connect(t, s), t}, s}
		p.await("GET key", "printed")
		p.Kill()
	}
	refusal := func(name string) string {
		t.Helper()
		_, err := tryStart(t, name, "data_dir="+dir)
		if err == nil {
			t.Fatal("the start is not refused")
		}
		return err.Error()
	}
	serves(runAsPrinted(t, restoreSays(t, backupOfKey(t, name, "printed"), dir, false, true, ""), "start it with: ", "\n"))

	must(t, os.Remove(filepath.Join(dir, datadir.BackendName)))
	mustSay(t, ": ok", runAsPrinted(t, refusal(name), `run "`, `"`)...)

	must(t, os.RemoveAll(filepath.Join(dir, datadir.Journal)))
	mustSay(t, ": ok", append(runAsPrinted(t, refusal(name), "\n\"", `"`), "--repair")...)

	said := systemtest.Succeeds(t, runAsPrinted(t, refusal("memory"), `with "`, `"`)...)
	serves(runAsPrinted(t, said, "start it with: ", "\n"))
}
