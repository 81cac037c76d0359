package comparison

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"hyperkv/bench/internal/numfmt"
)

// Verdict is the outcome of a bar.
type Verdict string

const (
	Pass        Verdict = "pass"
	Fail        Verdict = "fail"
	NotMeasured Verdict = "not measured"
)

// Bar is one promise and how it stands.
type Bar struct {
	Measure  string  `json:"measure"`
	Target   string  `json:"target"`
	Measured string  `json:"measured"`
	Verdict  Verdict `json:"verdict"`
}

// The promises, as ratios to the best peer unless a unit says otherwise.
const (
	gcShareMax     = 0.02
	objectsPerKey  = 0.01 // growth of the heap that still counts as none
	slowestFillMax = 10_000.0
	startupMax     = 100.0

	snapshotP999Max   = 2.0 // times that without a snapshot
	snapshotGrowthMax = 0.10
	loadRatioMin      = 1.5
	replayRatioMin    = 2.0
)

// speedBars bound the CPU time per operation of the speed cases.
var speedBars = []struct {
	op       string
	pipeline int
	cpuMax   float64
}{
	{"get", 100, 0.45},
	{"set", 100, 0.45},
	{"get", 16, 0.6},
	{"set", 16, 0.6},
	{"get", 1, 0.85},
	{"mset", 16, 0.6},
}

// A shardBar bounds the CPU time per operation with many shards, divided by that with few.
type shardBar struct {
	many, few int
	ratioMax  float64
}

var (
	someShards = shardBar{8, 1, 1.4}
	manyShards = shardBar{64, 2, 1.2}
)

// judge holds the figures against the bars.
func judge(r *Comparison) []Bar {
	if OnlyScaling(r) {
		return r.Scaling.judge()
	}
	var bars []Bar
	subject := SubjectOf(r)
	for _, b := range speedBars {
		bars = append(bars, judgeCPU(findCase(r.Speed, b.op, b.pipeline), subject, b.cpuMax))
	}
	for _, b := range []shardBar{someShards, manyShards} {
		for _, op := range []string{"get", "set"} {
			row := findCase(r.Shards, op, 16)
			bars = append(bars, b.judge(row.Name, FigureOf(row, ShardVariant(strconv.Itoa(b.few))), FigureOf(row, ShardVariant(strconv.Itoa(b.many)))))
		}
	}
	bars = append(bars, judgeCases(collectionCases(1_000_000), r.Collections, subject)...)
	bars = append(bars, judgeCases(redis8Cases(1_000_000), r.Redis8, subject)...)
	bars = append(bars, judgeDeletion(r.Deletion, subject)...)
	bars = append(bars, judgeCases(messageCases(), r.Messages, subject)...)
	bars = append(bars, judgeCases(scriptCases(1_000_000), r.Scripts, subject)...)
	bars = append(bars, judgeCases([]commandCase{encryptedCase}, r.TLS, subject)...)
	bars = append(bars, judgeConnections(r.Connections, subject)...)
	bars = append(bars, judgeIdle(r.Idle, subject)...)
	bars = append(bars, judgeMemory(r.Memory, subject)...)
	bars = append(bars, judgeDurability(r.Durability, subject)...)
	bars = append(bars, judgeFill(r.Fill, subject)...)
	bars = append(bars, judgeFullSync(r.FullSync, subject)...)
	bars = append(bars, judgeCache(r, subject)...)
	bars = append(bars, r.Cluster.judge()...)
	bars = append(bars, judgeStartup(r.Startup, subject))
	bars = append(bars, r.Scaling.judge()...)
	return append(bars, judgePrevious(r)...)
}

func verdict(ok bool) Verdict {
	if ok {
		return Pass
	}
	return Fail
}

// What the bars of a speed case are about, behind its name.
const (
	// SpeedMeasure ends the name of a bar on speed.
	SpeedMeasure = ": speed"
	// CpuMeasure ends the name of a bar on CPU time.
	CpuMeasure = ": server CPU per operation"
)

// findCase returns a speed case, which has no figures if it was not measured.
func findCase(cases []SpeedCase, op string, pipeline int) SpeedCase {
	row := named([]SpeedCase{{Op: op, Pipeline: pipeline}})[0]
	for _, c := range cases {
		if c.Op == op && c.Pipeline == pipeline {
			row.Figures = c.Figures
		}
	}
	return row
}

// judgeSpeed holds a row against the fastest peer.
func judgeSpeed(row SpeedCase, subject string, speedMin float64) Bar {
	b := Bar{Measure: row.Name + SpeedMeasure, Target: fmt.Sprintf("≥ %.1f × %s", speedMin, BestPeer), Measured: "–", Verdict: NotMeasured}
	if own, peer := FigureOf(row, subject), Fastest(row, PeersOf(subject)); own != nil && peer.Rate > 0 {
		ratio := own.Rate / peer.Rate
		b.Measured, b.Verdict = fmt.Sprintf("%.2f ×", ratio), verdict(ratio >= speedMin)
		if own.Saturated {
			b.Measured += " (generator saturated)"
		}
	}
	return b
}

// judgeCPU holds a row against the peer with the least CPU time per operation.
func judgeCPU(row SpeedCase, subject string, cpuMax float64) Bar {
	b := Bar{Measure: row.Name + CpuMeasure, Target: fmt.Sprintf("≤ %.2f × %s", cpuMax, BestPeer), Measured: "–", Verdict: NotMeasured}
	if own, peer := FigureOf(row, subject), Cheapest(row, PeersOf(subject)); own != nil && own.ServerMicros > 0 && peer.ServerMicros > 0 {
		ratio := own.ServerMicros / peer.ServerMicros
		b.Measured, b.Verdict = fmt.Sprintf("%.2f ×", ratio), verdict(ratio <= cpuMax)
	}
	return b
}

func (s shardBar) judge(name string, few, many *SpeedFigure) Bar {
	b := Bar{
		Measure: fmt.Sprintf("%s: CPU per operation at %d shards ÷ at %d", name, s.many, s.few),
		Target:  fmt.Sprintf("≤ %.1f", s.ratioMax), Measured: "–", Verdict: NotMeasured,
	}
	if few != nil && many != nil && few.ServerMicros > 0 {
		ratio := many.ServerMicros / few.ServerMicros
		b.Measured = fmt.Sprintf("%.2f (%.2f ÷ %.2f µs)", ratio, many.ServerMicros, few.ServerMicros)
		b.Verdict = verdict(ratio <= s.ratioMax)
	}
	return b
}

func judgeMemory(rows []MemoryRow, subject string) []Bar {
	var bars []Bar
	for _, mc := range memoryCases {
		for _, row := range rows {
			if row.Name == mc.name {
				bars = append(bars, judgeRow(row, mc, subject))
			}
		}
	}
	if len(bars) == 0 {
		bars = append(bars, judgeRow(MemoryRow{Name: memoryCases[0].name, Items: 1_000_000}, memoryCases[0], subject))
	}
	return bars
}

func judgeRow(row MemoryRow, mc memoryCase, subject string) Bar {
	b := Bar{
		Measure: fmt.Sprintf("memory over payload, %s × %s", numfmt.Count(float64(row.Items)), row.Name),
		Target:  fmt.Sprintf("≤ %s bytes", strconv.FormatFloat(mc.overheadMax, 'f', -1, 64)), Measured: "–", Verdict: NotMeasured,
	}
	own, peer := row.figure(subject), SmallestMemory(row, PeersOf(subject))
	if mc.overheadMax == 0 {
		b.Target = "≤ " + BestPeer
	}
	if own == nil {
		return b
	}
	b.Measured = fmt.Sprintf("%.1f bytes", own.Overhead)
	limit := mc.overheadMax
	if peer.Server != "" {
		b.Measured += fmt.Sprintf(" (%s %.1f)", peer.Server, peer.Overhead)
		if limit == 0 {
			limit = peer.Overhead
		}
	} else if limit == 0 {
		return b
	}
	b.Verdict = verdict(own.Overhead <= limit)
	return b
}

func judgeFill(figures []FillFigure, subject string) []Bar {
	gc := Bar{Measure: "many keys under mixed load: GC share of CPU", Target: fmt.Sprintf("≤ %.0f %%", gcShareMax*100), Measured: "–", Verdict: NotMeasured}
	objects := Bar{Measure: "many keys: heap objects", Target: "independent of the key count", Measured: "–", Verdict: NotMeasured}
	slowest := Bar{Measure: "filling many keys: slowest reply", Target: fmt.Sprintf("≤ %.0f ms because of index growth", slowestFillMax/1000), Measured: "–", Verdict: NotMeasured}
	for _, f := range figures {
		if f.Server != subject {
			continue
		}
		keys := numfmt.Count(float64(f.Keys))
		slowest.Measure = fmt.Sprintf("filling %s keys: slowest reply", keys)
		slowest.Measured = fmt.Sprintf("%.1f ms", f.Fill.Latency.Max/1000)
		slowest.Verdict = verdict(f.Fill.Latency.Max <= slowestFillMax)
		if slowest.Verdict == Fail {
			slowest.Measured += fmt.Sprintf(" (writing the same keys again, without growth: %.1f ms)", f.Rewrite.Latency.Max/1000)
			// A delay that also comes without growth is not due to growth.
			slowest.Verdict = verdict(f.Rewrite.Latency.Max >= f.Fill.Latency.Max)
		}
		if c := f.Collector; c != nil {
			gc.Measure = fmt.Sprintf("%s keys under mixed load: GC share of CPU", keys)
			gc.Measured = fmt.Sprintf("%.2f %%", c.CPUShare*100)
			gc.Verdict = verdict(c.CPUShare <= gcShareMax)
			growth := math.Max(0, c.ObjectsFull-c.ObjectsEmpty)
			objects.Measure = fmt.Sprintf("%s keys: heap objects", keys)
			objects.Measured = fmt.Sprintf("%s, empty %s", numfmt.Count(c.ObjectsFull), numfmt.Count(c.ObjectsEmpty))
			objects.Verdict = verdict(growth <= objectsPerKey*float64(f.Keys))
		}
	}
	return []Bar{gc, objects, slowest}
}

func judgeStartup(figures []StartupFigure, subject string) Bar {
	b := Bar{Measure: "start to first PING, empty data directory", Target: fmt.Sprintf("≤ %.0f ms", startupMax), Measured: "–", Verdict: NotMeasured}
	for _, f := range figures {
		if f.Server == subject {
			b.Measured = fmt.Sprintf("%.1f ms", f.Millis)
			b.Verdict = verdict(f.Millis <= startupMax)
		}
	}
	return b
}

// judgeDurability holds the log, snapshots and starts against their bars.
func judgeDurability(d *Durability, subject string) (bars []Bar) {
	if d == nil {
		return nil
	}
	for _, c := range logCases {
		for _, row := range d.Log {
			if row.Name == c.name {
				bars = append(bars, c.judge(row, subject))
			}
		}
	}
	bars = append(bars, judgeShardedLog(d.Log, subject)...)
	if own := d.snapshot(subject); own != nil {
		bars = append(bars, judgeSnapshot(d, own, BestSnapshots(d, PeersOf(subject)))...)
	}
	if own := d.recovery(subject); own != nil {
		bars = append(bars, atLeast(fmt.Sprintf("log of %s SETs: repeating it at the start", numfmt.Count(float64(d.Keys))),
			replayRatioMin, own.Rate, FastestRecovery(d, PeersOf(subject)).Rate, "operations/s"))
	}
	return bars
}

func judgeSnapshot(d *Durability, own *SnapshotFigure, best snapshotBests) []Bar {
	name := fmt.Sprintf("snapshots of %s keys: ", numfmt.Count(float64(d.Keys)))
	wait := Bar{
		Measure: name + "p99.9 of GET meanwhile", Target: fmt.Sprintf("≤ %.0f × that without", snapshotP999Max),
		Measured: fmt.Sprintf("%s, %.3f ms (without: %.3f ms)", numfmt.Ratio(own.Beside, own.Quiet), own.Beside/1000, own.Quiet/1000),
		Verdict:  verdict(own.Beside <= snapshotP999Max*own.Quiet),
	}
	memory := Bar{Measure: name + "memory meanwhile", Target: fmt.Sprintf("≤ %+.0f %%", snapshotGrowthMax*100), Measured: "–", Verdict: NotMeasured}
	if Weighed(*own) {
		memory.Measured, memory.Verdict = numfmt.SignedPercent(own.Growth), verdict(own.Growth <= snapshotGrowthMax)
	}
	if peer := best.Wait; peer.Server != "" {
		wait.Measured += fmt.Sprintf("; %s %.3f ms (%.3f ms)", peer.Server, peer.Beside/1000, peer.Quiet/1000)
	}
	if peer := best.Growth; Weighed(peer) {
		memory.Measured += fmt.Sprintf(" (%s %s)", peer.Server, numfmt.SignedPercent(peer.Growth))
	}
	size := func(measure string, bytes float64, peer string, peerBytes float64) Bar {
		b := Bar{Measure: name + measure, Target: "≤ " + BestPeer, Measured: numfmt.Thousands(bytes) + " bytes", Verdict: NotMeasured}
		if peer != "" {
			b.Measured += fmt.Sprintf(" (%s %s)", peer, numfmt.Thousands(peerBytes))
			b.Verdict = verdict(bytes <= peerBytes)
		}
		return b
	}
	return []Bar{wait, memory, atLeast(name+"loading at the start", loadRatioMin, own.Load, best.Load.Load, "keys/s"),
		size("size", own.Bytes, best.Size.Server, best.Size.Bytes), size("size without compression", own.Plain, best.Plain.Server, best.Plain.Plain)}
}

// atLeast is a bar on a rate; without a peer's it is not measured.
func atLeast(measure string, factor, own, peer float64, unit string) Bar {
	b := Bar{Measure: measure, Target: fmt.Sprintf("≥ %.1f × %s", factor, BestPeer), Measured: numfmt.Thousands(own) + " " + unit, Verdict: NotMeasured}
	if peer > 0 {
		b.Measured = fmt.Sprintf("%.2f × (%s %s)", own/peer, numfmt.Thousands(own), unit)
		b.Verdict = verdict(own >= factor*peer)
	}
	return b
}

// TargetRatios returns the least speed and the most CPU time that a workload is to reach, as ratios
// to the best peer; 0 is no target.
func TargetRatios(sc SpeedCase) (speedMin, cpuMax float64) {
	target := targetOf(sc)
	return target.speedMin, target.cpuMax
}

// targetOf is what a workload is to reach.
func targetOf(sc SpeedCase) either {
	for _, c := range slices.Concat(collectionCases(1_000_000), messageCases(), scriptCases(1_000_000), []commandCase{encryptedCase}) {
		if c.name == sc.Name {
			return c.either
		}
	}
	for _, c := range logCases {
		if c.name == sc.Name {
			return c.either
		}
	}
	for _, c := range shardedLogCases {
		if c.name() == sc.Name {
			return either{cpuMax: c.cpuMax}
		}
	}
	if sc.Op == evictingOp {
		return either{evictingSpeedMin, evictingCPUMax}
	}
	for _, b := range speedBars {
		if b.op == sc.Op && b.pipeline == sc.Pipeline {
			return either{cpuMax: b.cpuMax}
		}
	}
	return either{}
}
