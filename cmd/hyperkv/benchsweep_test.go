package main

import (
	"encoding/json"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

const sweepData = `{"servers": [{"name": "HyperKV", "brand": "hyperkv", "commit": "0a1b2c3d"}, {"name": "Redis", "brand": "redis"}, {}], "control_of": 1,
"loads": [{"name": "GET", "family": "strings", "turns": [{"server_cpu_us_per_request": [1]}, {"server_cpu_us_per_request": [2]}, {"server_cpu_us_per_request": [2.02]}]}]}`

func writeSweepData(t *testing.T, text string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("run.json", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSweepIsReportedFromItsDataFile(t *testing.T) {
	writeSweepData(t, sweepData)
	if out, errs, failed := hyperkv(t, "bench", "--sweep", "--from", "run.json", "--out", "run.md"); failed || !strings.Contains(out, "geometric mean 0.50") {
		t.Fatal(out, errs)
	}
	for file, wants := range map[string][]string{"run.md": {"(run.svg)", "(run.json)", "commit 0a1b2c3d"}, "run.svg": {"GET: 0.50", "strings"}} {
		for _, want := range wants {
			if text, err := os.ReadFile(file); !strings.Contains(string(text), want) {
				t.Errorf("%s lacks %q (%v):\n%s", file, want, err, text)
			}
		}
	}
}

func TestRefusedSweepWritesNoFile(t *testing.T) {
	f := func(old, replacement, flags, want string) {
		t.Helper()
		writeSweepData(t, strings.Replace(sweepData, old, replacement, 1))
		_, errs, failed := hyperkv(t, strings.Fields("bench --out run.md "+flags)...)
		if files, _ := os.ReadDir("."); !failed || !strings.Contains(errs, want) || len(files) != 1 {
			t.Errorf("%s: %q, want %q; the folder has %v", flags, errs, want, files)
		}
	}
	const again = "--sweep --from run.json"
	f("2.02", "2.2", again, "the control is off by 10.0 %")
	f(`"control_of": 1`, `"control_of": 7`, again, "no control")
	f("{}]", "{}, {}]", again, "has the turns of 3 servers")
	f("{", "#", again, "run.json: not the raw data of a sweep")
	f("", "", again+" --from run.json", "one --from")
	f("", "", again+" --rounds 3", "--rounds does not go with --from")
	f("", "", again+" --out ./run.json", "both the data and the report")
	f("", "", again+" --raw run.md", "both the data and the report")
	f("", "", "--from run.json", "add --sweep")
	f("", "", "--disk", "--disk needs --sweep")
	f("", "", "--sweep --disk --no-peers --loads none", `no load matches "none"`)
	f("", "", "--sweep -P 4", "--pipeline does not go with --sweep")
}

func TestMeasuredSweepReadsBack(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a sweep needs the CPU clock of another process")
	}
	binary := testkit.Binary(t)
	t.Chdir(t.TempDir())
	measured, errs, failed := hyperkv(t, "bench", "--sweep", "--subject", binary, "--no-peers", "--loads", "^HGET,", "-r", "1000", "--rounds", "2", "--test-time", "1ms", "--raw", "run.json")
	if failed || !strings.Contains(measured, "HGET, hash of 10 ") {
		t.Fatal(measured, errs)
	}
	if again, errs, _ := hyperkv(t, "bench", "--sweep", "--from", "run.json"); again != measured {
		t.Errorf("measured:\n%s\nfrom the file:\n%s%s", measured, again, errs)
	}
}

func TestHangupKeepsTheFinishedLoads(t *testing.T) {
	if runtime.GOOS != "linux" || signal.Ignored(syscall.SIGHUP) {
		t.Skip("a sweep needs the CPU clock of another process, and this test a SIGHUP that is not ignored")
	}
	dir := t.TempDir()
	sweep := testkit.StartProcess(t, testkit.ProcessSpec{Dir: dir, Args: strings.Fields("bench --sweep --no-peers -r 1000 --rounds 2 --test-time 1ms --dir . --raw run.json")})
	testkit.Eventually(t, "the first load", func() bool { return strings.Contains(sweep.Log(), "1/") })
	if err := sweep.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if _, err := sweep.Wait(testkit.Patience); err != nil {
		t.Fatal(err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 || files[0].Name() != "run.json" {
		t.Errorf("the folder has %v:\n%s", files, sweep.Log())
	}
}

func TestDiskSweepComparesWithKvrocks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a sweep needs the CPU time of other processes")
	}
	kvrocks, subject := testkit.NamedProgram(t, "KVROCKS"), testkit.Binary(t)
	t.Chdir(t.TempDir())
	out, errs, failed := hyperkv(t, "bench", "--sweep", "--disk", "--subject", subject, "--peers", kvrocks, "--raw", "run.json", "-r", "500",
		"--rounds", "2", "--test-time", "5ms", "--loads", "^lmdb: (loading, strings|HGETALL, zipf)")
	if failed {
		t.Fatal(out, errs)
	}
	var sweep struct {
		Loads []struct {
			Name  string
			Turns []struct {
				CPUMicros      []float64 `json:"server_cpu_us_per_request"`
				AnonymousBytes int64     `json:"anonymous_bytes"`
			}
		}
	}
	err := json.Unmarshal([]byte(read(t, "run.json")), &sweep)
	if err != nil || len(sweep.Loads) != 2 || !strings.Contains(out, "Kvrocks 2.") || !strings.Contains(out, "lmdb: HGETALL, zipf, hashes of 16") {
		t.Fatal(err, out)
	}
	for i, turns := range []int{5, 2} { // the slices of the keys, and the rounds
		for server, measured := range sweep.Loads[i].Turns {
			if len(measured.CPUMicros) != turns || measured.CPUMicros[0] <= 0 || measured.AnonymousBytes == 0 {
				t.Errorf("%s on server %d: %+v", sweep.Loads[i].Name, server, measured)
			}
		}
	}
}
