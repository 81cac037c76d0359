//go:build !linux

package comparison

import (
	"errors"
	"os"
	"time"
)

// Without /proc a run still measures speed and latency; what needs the
// server's own counters is left out of its result.

var (
	errNoProc = errors.New("process counters need Linux")
	errFamily = errNoProc
)

func processAnonymous(int) (int64, error) { return 0, errNoProc }
func processPeak(int) (int64, error)      { return 0, errNoProc }
func processResident(int) (int64, error)  { return 0, errNoProc }

func familyResident(int) (int64, error) { return 0, errNoProc }

type machineTimes struct{ busy, stolen time.Duration }

func readMachineTimes() machineTimes { return machineTimes{} }

func processorModel() string         { return "" }
func memoryTotal() (int64, bool)     { return 0, false }
func memoryAvailable() (int64, bool) { return 0, false }

func processDeviceBytes(int) (int64, error) { return 0, errNoProc }

type mappings struct{}

func mappingsOf(int, string) mappings     { return mappings{} }
func (mappings) pageOut(_, _ int64) error { return nil }

func dropPages(*os.File, int64, int64) {}
func disableReadahead(*os.File)        {}
