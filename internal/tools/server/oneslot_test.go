package server_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

const slotTag = "{one}"

// oneSlot is a target whose clients put slotTag before each key that they send, and take it out of what they get.
type oneSlot struct {
	testkit.Target
	table *engine.Table
}

func inOneSlot(t testing.TB, target testkit.Target) testkit.Target {
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		t.Fatal(err)
	}
	return oneSlot{target, table}
}

func (o oneSlot) Dial(t testing.TB) testkit.Client { return tagger{o.Target.Dial(t), o.table} }

type tagger struct {
	testkit.Client
	table *engine.Table
}

func (c tagger) Send(args ...string) error { return c.Client.Send(c.tagged(args)...) }

func (c tagger) Do(args ...string) (resp.Value, error) {
	v, err := c.Client.Do(c.tagged(args)...)
	return untagged(v), err
}

func (c tagger) Receive(patience time.Duration) (resp.Value, error) {
	v, err := c.Client.Receive(patience)
	return untagged(v), err
}

// beforePatterns are, by command, the words that a pattern of keys follows.
var beforePatterns = map[string][]string{
	"KEYS": {"KEYS"}, "SCAN": {"MATCH"}, "SORT": {"BY", "GET"}, "SORT_RO": {"BY", "GET"}, "CLIENT": {"PREFIX"},
}

func (c tagger) tagged(words []string) []string {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	command, err := c.table.Resolve(args)
	if err != nil {
		return words
	}
	keys, _ := command.KeyPositions(args) // the server will say what is wrong
	result, before := slices.Clone(words), beforePatterns[strings.ToUpper(words[0])]
	for i := 1; i < len(words); i++ {
		if slices.Contains(keys, i) || words[i] != "#" && slices.Contains(before, strings.ToUpper(words[i-1])) {
			result[i] = slotTag + words[i]
		}
	}
	return result
}

func untagged(v resp.Value) resp.Value {
	if bytes.Contains(v.Str, []byte(slotTag)) {
		v.Str = bytes.ReplaceAll(v.Str, []byte(slotTag), nil)
	}
	for i := range v.Elems {
		v.Elems[i] = untagged(v.Elems[i])
	}
	return v
}
