//go:build linux

package stress

import (
	"slices"
	"strings"
	"time"
)

// A knownFault has yet to be mended. A run prints its findings, but does not fail for those under its ceiling.
type knownFault struct {
	cause   string
	symptom symptom
	// in has the conditions of the stories that may show the fault, and seen a part of the finding's text.
	in, seen string
	// ceiling is the greatest amount that the cause accounts for, in the unit in which the symptom is reported.
	ceiling func(*world) int64
	// witness is a story that shows the fault. A run with -witnesses fails once it no longer does.
	witness string
}

var indexBuild = &knownFault{
	cause:   "a start builds each index anew, and queries wait for that",
	symptom: delaysBystander, in: "indexed restart|kill|stop|upgrade|old-volume|forget-site|mistype-site|while-loading|while-building", seen: "FT.SEARCH",
	ceiling: func(w *world) int64 { return w.cpuForData(300*time.Microsecond, 200*time.Nanosecond) },
	witness: "seed=1 max_memory=320MiB apps=articles value=10KB fill=100% when=at-limit events=kill@0:0-0",
}

var knownFaults = []*knownFault{indexBuild}

// faultOf returns nil for a finding that no known fault explains.
func (w *world) faultOf(f finding, amount int64) *knownFault {
	for _, fault := range knownFaults {
		if fault.symptom == f.symptom && strings.Contains(f.seen, fault.seen) && w.has(fault.in) && amount <= fault.ceiling(w) {
			return fault
		}
	}
	return nil
}

// witnessPlaysMax is how often a witness is played before its fault counts as mended, since no two plays have the same timing.
const witnessPlaysMax = 3

func (fault *knownFault) isShownBy(play func() []finding) bool {
	for range witnessPlaysMax {
		if slices.ContainsFunc(play(), func(f finding) bool { return f.fault == fault }) {
			return true
		}
	}
	return false
}

// cpuForData is the CPU, in nanoseconds, that a bystander may wait for beside one pass over the data.
func (w *world) cpuForData(perItem, perByte time.Duration) int64 {
	cpu := waitingCPUMax + time.Duration(w.peakBytes())*perByte
	for _, l := range w.workloads {
		_, _, peak := l.counts()
		cpu += time.Duration(peak) * perItem
	}
	return int64(cpu)
}
