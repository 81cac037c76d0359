//go:build linux

package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/testkit"
)

func init() {
	faults = append(faults, fault{"salvage", theServer, func(r *run, nodes []*node) error {
		r.killAll(nodes[0])
		return r.salvage(nodes[0])
	}})
}

// salvage exports the directory of a node that was killed at any moment, and fails the test if a key comes twice. Where no
// slots move, the accounts of the bank add up too.
func (r *run) salvage(n *node) error {
	if _, err := os.Stat(filepath.Join(n.dataDir(), "cluster", "topology.json")); err != nil {
		return errors.New("the node has not joined yet")
	}
	file := filepath.Join(r.dir, "salvaged.jsonl")
	out, code := testkit.RunProcess(r.t, testkit.ProcessSpec{Program: serverPath(r.t), Args: []string{"export", n.dataDir(), "--format", "jsonl", "-o", file}})
	if code != 0 && code != 3 {
		return fmt.Errorf("the export has failed, as it may after a fault of the disk: %s", out)
	}
	text, err := os.ReadFile(file)
	must(r.t, err)
	seen, sum := map[string]bool{}, 0
	for line := range strings.Lines(string(text)) {
		var k struct {
			Key   string
			Value any
		}
		must(r.t, json.Unmarshal([]byte(line), &k))
		if seen[k.Key] {
			r.t.Errorf("the export of node %v has the key %s twice", n, k.Key)
		}
		if seen[k.Key] = true; slices.Contains(r.bank.accounts, k.Key) {
			balance, _ := strconv.Atoi(fmt.Sprint(k.Value))
			sum += balance
		}
	}
	if r.crossSlot && sum != 0 {
		r.t.Errorf("in the export of node %v the balances add up to %d", n, sum)
	}
	return nil
}
