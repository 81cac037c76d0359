package accounts

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/quantity"
)

var write = flag.Bool("write", false, "rewrite the tables of docs/reference/memory.md")

func TestSharesAddUp(t *testing.T) {
	const emptyServerBytes = 32 * mib
	for limit := int64(BoundFrom); limit < 1<<44; limit += limit / 8 {
		for _, mode := range []modes{evicting, refusing} {
			sum := limit + emptyServerBytes + (LooseSlotsTimes-1)*LooseSlots.Of(limit)
			for _, s := range shares {
				if s.beyond&mode != 0 {
					sum += s.Of(limit)
				}
			}
			if sum > Bound(limit) {
				t.Fatalf("%s, a limit of %d MiB allows %d MiB", modeNames[mode], limit/mib, sum/mib)
			}
		}
		// A backend's buffers have to count in full, and a cache on disk has to keep keys and values beside them.
		buffers := BackendBuffers.Of(limit) + PageCopies.Of(limit) + LeafCaches.Of(limit) + PeerBacklog.Of(limit) + Garbage.Of(limit) + AllQueries.Of(limit)
		if buffers > CountedBuffers.Of(limit) || CountedBuffers.Of(limit)+KeptKeys.Of(limit)+HotValues.Of(limit) > limit ||
			2*ChangedValues.Of(limit) > HotValues.Of(limit) {
			t.Fatalf("the shares of a backend do not fit into %d MiB", limit/mib)
		}
	}
}

func TestBalancesAsText(t *testing.T) {
	if got := (Balances{Keys: 20 * mib, Clients: 300 * mib}).String(); got != "clients 300 MiB, keys 20 MiB" {
		t.Error(got)
	}
}

var modeNames = map[modes]string{evicting: "with eviction", refusing: "without eviction", always: "yes"}

func (s *Share) size() string {
	text := fmt.Sprint("1/", s.parts)
	if s.floor > 0 {
		text += ", at least " + quantity.Bytes(s.floor)
	}
	if s.ceiling > 0 {
		text += ", at most " + quantity.Bytes(s.ceiling)
	}
	return text
}

func TestManualHasTheTables(t *testing.T) {
	const page = "../../docs/reference/memory.md"
	accounts := "| account | holds | counts towards | is reclaimed |\n|---|---|---|---|\n"
	for _, row := range Table {
		accounts += fmt.Sprintf("| `%s` | %s | %s | %s |\n", row.Name, row.Holds, row.Counts, row.Reclaimed)
	}
	parts := "| account | share | of `max_memory` | beyond it |\n|---|---|---|---|\n"
	for _, s := range shares {
		parts += fmt.Sprintf("| `%s` | %s | %s | %s |\n", Table[s.account].Name, s.use, s.size(), modeNames[s.beyond])
	}
	file, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(file)
	for _, table := range []string{accounts, parts} {
		if heading, _, _ := strings.Cut(table, "\n"); *write {
			text = regexp.MustCompile(regexp.QuoteMeta(heading)+`\n(\|.*\n)*`).ReplaceAllLiteralString(text, table)
		}
		if !strings.Contains(text+"\n", table+"\n") {
			t.Fatalf("run \"make docs\": %s lacks\n%s", page, table)
		}
	}
	if *write {
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
