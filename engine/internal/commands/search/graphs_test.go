package search_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

func TestStartAdoptsTheSavedGraph(t *testing.T) {
	const vectors = 1200
	dir, r := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	vector := func() string {
		blob, _ := binary.Append(nil, binary.LittleEndian, []float32{r.Float32(), r.Float32(), r.Float32(), r.Float32()})
		return string(blob)
	}
	files := func() []string {
		names, _ := filepath.Glob(filepath.Join(dir, "graphs", "*"))
		return names
	}
	// session returns the server log of one run, in which work begins and ends with all vectors linked.
	session := func(shards string, work func(*embedded.KV)) string {
		var log bytes.Buffer
		kv, err := embedded.OpenContext(t.Context(), embedded.Options{Settings: map[string]string{"data_dir": dir, "worker_threads": shards}, Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		awaitLinks := func() {
			testkit.Eventually(t, "all vectors are linked", func() bool {
				info := do(t, kv, "INFO search").Text()
				return strings.Contains(info, "search_unlinked_vectors:0\r") && strings.Contains(info, "search_backlog:0\r") && strings.Contains(info, "search_number_of_active_indexes_indexing:0\r")
			})
		}
		awaitLinks()
		work(kv)
		awaitLinks()
		if err := kv.Close(); err != nil {
			t.Fatal(err)
		}
		return log.String()
	}
	session("2", func(kv *embedded.KV) {
		do(t, kv, "FT.CREATE ix SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 EF_CONSTRUCTION 20")
		for i := range vectors {
			testkit.Must(t, kv, "HSET", fmt.Sprint(i), "v", vector())
		}
	})
	if log := session("5", func(kv *embedded.KV) {
		own := do(t, kv, "HGET 7 v").Text()
		if reply := testkit.Ask(t, kv, "FT.SEARCH", "ix", "*=>[KNN 1 @v $v]", "NOCONTENT", "PARAMS", "2", "v", own, "DIALECT", "2"); !strings.Contains(reply, `"7"`) {
			t.Errorf("the nearest to 7 is %s", reply)
		}
	}); !strings.Contains(log, fmt.Sprint("adopted=", vectors)) {
		t.Errorf("the graph is not adopted:\n%s", log)
	}

	foreign := filepath.Join(dir, "graphs", "0123456789abcdef.hnsw")
	for name, content := range map[string]string{files()[0]: "HKVHNSW1 and then damage", foreign: "somebody else's file"} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if log := session("2", func(kv *embedded.KV) {
		do(t, kv, "FT.DROPINDEX ix")
		testkit.Eventually(t, "the graph's file is deleted", func() bool { return len(files()) < 2 })
	}); !strings.Contains(log, "linked anew") {
		t.Errorf("the damage is not reported:\n%s", log)
	}
	if left := files(); len(left) != 1 || left[0] != foreign {
		t.Errorf("the files are %q", left)
	}

	if err := errors.Join(os.RemoveAll(filepath.Dir(foreign)), os.WriteFile(filepath.Dir(foreign), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if log := session("2", func(kv *embedded.KV) {
		do(t, kv, "FT.CREATE ix SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 EF_CONSTRUCTION 20")
	}); strings.Count(log, "is not saved") != 1 {
		t.Errorf("a graph that cannot be saved is not reported once:\n%s", log)
	}
}
