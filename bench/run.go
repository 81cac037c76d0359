package bench

import (
	"context"

	"hyperkv/bench/internal/generator"
)

// Result is what one run measured: throughput, latency, error replies, and the load on the generator.
type Result = generator.Result

// ErrorText is an error reply and its count in a run.
type ErrorText = generator.ErrorText

// OpResult is the share of one op in a mix.
type OpResult = generator.OpResult

// Sample is the throughput and the slowest reply in one interval of a run.
type Sample = generator.Sample

// Load says how busy the generator was. Busy is the CPU time of its threads
// over the time they had; Wanted adds the time they stood in line for a core.
type Load = generator.Load

// Run puts the workload on the target and returns what it measured. It fails
// when a connection is refused or lost, when the server stops answering, or
// when the context ends; error replies do not fail a run, they are counted.
func Run(ctx context.Context, target Target, w Workload) (Result, error) {
	return generator.Run(ctx, target, w)
}

// Target is the server to load: its Network and Address, credentials, database and TLS, and whether it is a
// node of a cluster.
type Target = generator.Target

// Op is one kind of request of a mix: a command template and its weight.
type Op = generator.Op

// Workload says what to send and for how long: the Ops, Connections, Pipeline and Keys, and a Rate for an
// open loop. A run is always bounded: by Requests, or else by Duration. Fields left at zero get defaults.
type Workload = generator.Workload

// Builtin returns a named test, such as "get", "set" or "lrange_100", with its weight in a mix.
func Builtin(name string, weight int) (Op, error) {
	return generator.Builtin(name, weight)
}

// Template returns an op for a command with placeholders: __key__, __data__, __rand_data__, __rand_int__,
// __field__ and __int__. The command is split into words at blanks; quotes keep blanks together.
func Template(command string, weight int) (Op, error) {
	return generator.Template(command, weight)
}

// ParseMix reads "get:70,set:30". A name without a weight counts once.
func ParseMix(text string) ([]Op, error) {
	return generator.ParseMix(text)
}

// ParseRange reads "32" or "10-100".
func ParseRange(text string) (low, high int, err error) {
	return generator.ParseRange(text)
}

// Pattern is the order in which keys are visited.
type Pattern = generator.Pattern

// The key patterns of [Keys].
const (
	Uniform    = generator.Uniform
	Sequential = generator.Sequential
	Zipf       = generator.Zipf
	Gaussian   = generator.Gaussian
)

// ParsePattern reads a pattern by its name or by memtier's letter.
func ParsePattern(text string) (Pattern, error) {
	return generator.ParsePattern(text)
}

// Keys describes the keyspace: numbers 0 to Count-1, written behind Prefix
// with leading zeros so that each key has exactly Size bytes.
type Keys = generator.Keys

// Latency sums up a histogram, in microseconds.
type Latency = generator.Latency

// CurvePoint is one percentile of a latency distribution.
type CurvePoint = generator.CurvePoint

// Fill writes every key of the workload's keyspace once, so that reads find
// something.
func Fill(ctx context.Context, target Target, w Workload) error {
	return generator.Fill(ctx, target, w)
}

// Pause is what a steadily writing client noticed of one event in a cluster: its longest wait, and its
// failed writes.
type Pause = generator.Pause
