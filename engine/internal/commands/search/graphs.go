package search

import (
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/search/knn"
)

const (
	graphPoll = 500 * time.Millisecond
	// A graph of fewer than savedVectorsMin is linked within a second, and is not saved.
	savedVectorsMin = 1000
	// A graph is saved once the builders have linked 1/busySaveParts of it since the last time, or 1/idleSaveParts and are done.
	busySaveParts, idleSaveParts = 8, 100
	// While a load adds 1/arrivalParts of the saved vectors in each poll, more are expected.
	arrivalParts = 1000
	// graphSpareBytes of the disk are left to the AOF and snapshots.
	graphSpareBytes = 256 << 20
)

var graphFileName = regexp.MustCompile(`^[0-9a-f]{16}\.hnsw(\.tmp)?$`)

// A graphKeeper saves the HNSW graphs of a server, and gives them back after a start. The files are disposable: no log, snapshot or
// backup depends on them, and they are not synced.
//
//	an index is defined ─► its file exists? ─► builders are held ─► the vectors have arrived ─► adopt ─► builders link the rest
//
// Owned by its goroutine, but for server, dir, the channels and saved.
type graphKeeper struct {
	server              *server
	dir                 string
	changed, stop, done chan struct{}
	// saved has the names of the files as its keys. Safe for concurrent use.
	saved  sync.Map
	graphs map[*knn.Index]*keptGraph
	// mayHaveOrphans reports whether a graph has gone, or the first has come, since the files were last compared with the graphs.
	mayHaveOrphans bool
}

// A keptGraph is what the keeper knows of one field.
type keptGraph struct {
	index *index
	file  string
	// linkings is knn.Index.Linkings at the last attempt to save, and vectors is its Len at the last poll.
	linkings, vectors int64
	hasFailed         bool
}

// KeepGraphs implements indexes.Catalog.
func (s *server) KeepGraphs(dir string) {
	k := &graphKeeper{server: s, dir: dir, changed: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{})}
	entries, _ := os.ReadDir(dir) // the first save makes the folder
	for _, e := range entries {
		if graphFileName.MatchString(e.Name()) {
			k.saved.Store(e.Name(), true)
		}
	}
	if s.graphs.CompareAndSwap(nil, k) {
		go k.run()
	}
}

// eachGraph visits the HNSW fields of an index, with the names of their files.
func (x *index) eachGraph(visit func(graph *knn.Index, file string)) {
	for number, graph := range x.Vectors {
		if f := &x.Fields[number]; graph != nil && f.Vector.Graph {
			sum := fnv.New64a()
			fmt.Fprintf(sum, "%d %q %q %d %d %d %d", x.database, x.name, f.Name, f.Vector.Dim, f.Vector.Metric, f.Vector.M, f.Vector.EFConstruction)
			visit(graph, fmt.Sprintf("%016x.hnsw", sum.Sum64()))
		}
	}
}

// expect holds the builders of a new index's graphs that have files. k may be nil, as for notify and end.
func (k *graphKeeper) expect(x *index) {
	if k == nil {
		return
	}
	x.eachGraph(func(graph *knn.Index, file string) {
		if _, isSaved := k.saved.Load(file); isSaved {
			graph.Hold()
		}
	})
}

// notify follows each change of the catalog.
func (k *graphKeeper) notify() {
	if k == nil {
		return
	}
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// end returns when the graphs are saved for the last time.
func (k *graphKeeper) end() {
	if k != nil {
		close(k.stop)
		<-k.done
	}
}

func (k *graphKeeper) isStopped() bool {
	select {
	case <-k.stop:
		return true
	default:
		return false
	}
}

func (k *graphKeeper) run() {
	defer close(k.done)
	var poll <-chan time.Time
	for {
		if k.follow(); poll == nil && (len(k.graphs) > 0 || k.mayHaveOrphans) {
			poll = time.After(graphPoll)
		}
		select {
		case <-k.changed:
		case <-poll:
			poll = nil
			k.review()
		case <-k.stop:
			for graph, g := range k.graphs {
				if graph.Linkings() > g.linkings {
					k.save(graph, g)
				}
			}
			return
		}
	}
}

// follow takes the graphs from the catalog.
func (k *graphKeeper) follow() {
	graphs, stayed := map[*knn.Index]*keptGraph{}, 0
	for _, x := range k.server.catalog.Load().indexes {
		x.eachGraph(func(graph *knn.Index, file string) {
			g := k.graphs[graph]
			if g == nil {
				g = &keptGraph{file: file}
			} else {
				stayed++
			}
			g.index, graphs[graph] = x, g
		})
	}
	k.mayHaveOrphans = k.mayHaveOrphans || stayed < len(k.graphs) || stayed == 0 && len(graphs) > 0
	k.graphs = graphs
}

func (k *graphKeeper) review() {
	if _, isLoading := k.server.engine.Loading(); isLoading {
		return
	}
	for graph, g := range k.graphs {
		vectors, unsaved := int64(graph.Len()), graph.Linkings()-g.linkings
		switch {
		case graph.IsHeld():
			k.adoptIfArrived(graph, g)
		case unsaved >= max(vectors/busySaveParts, savedVectorsMin), unsaved > vectors/idleSaveParts && graph.Unlinked() == 0 && vectors == g.vectors:
			k.save(graph, g)
		}
		g.vectors = vectors
	}
	if k.mayHaveOrphans {
		k.removeOrphans()
	}
}

// adoptIfArrived watches the number of vectors, since the groups of a node and a replica's copy arrive after the server has loaded.
func (k *graphKeeper) adoptIfArrived(graph *knn.Index, g *keptGraph) {
	vectors := int64(graph.Len())
	if vectors == 0 || g.index.progress() < 1 {
		return
	}
	file, err := os.Open(filepath.Join(k.dir, g.file))
	if err != nil {
		graph.Release()
		return
	}
	defer file.Close()
	if saved, err := knn.SavedLen(file); err == nil && vectors < saved && vectors-g.vectors > saved/arrivalParts {
		return
	}
	log := k.server.engine.Log.With("index", g.index.name, "file", file.Name())
	switch adopted, err := graph.Adopt(file, k.isStopped); {
	case err == nil:
		log.Info("the vector index has its saved graph", "adopted", adopted, "vectors", vectors)
	case !errors.Is(err, knn.ErrStopped) && !errors.Is(err, knn.ErrClosed):
		log.Info("the vector index is linked anew", "err", err)
	}
}

func (k *graphKeeper) save(graph *knn.Index, g *keptGraph) {
	if g.linkings = graph.Linkings(); graph.Len() < savedVectorsMin {
		return
	}
	err := k.write(graph, g.file)
	if err == nil {
		k.saved.Store(g.file, true)
	} else if !g.hasFailed && !errors.Is(err, knn.ErrClosed) {
		k.server.engine.Log.Warn("the graph of a vector index is not saved, so the next start will link it anew", "index", g.index.name, "err", err)
	}
	g.hasFailed = err != nil
}

func (k *graphKeeper) write(graph *knn.Index, name string) error {
	if diskspace.Free(filepath.Dir(k.dir)) < graph.SavedBytesMax()+graphSpareBytes {
		return errors.New("the disk has too little room")
	} else if err := os.Mkdir(k.dir, 0o750); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	path := filepath.Join(k.dir, name)
	file, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	if err = errors.Join(graph.Save(file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return os.Rename(file.Name(), path)
}

// removeOrphans deletes the files that no graph has, if they begin as saved graphs do.
func (k *graphKeeper) removeOrphans() {
	k.follow()
	used := map[string]bool{}
	for _, g := range k.graphs {
		used[g.file] = true
	}
	k.mayHaveOrphans = false
	for key := range k.saved.Range {
		name := key.(string)
		if used[name] {
			continue
		}
		k.saved.Delete(name)
		if file, err := os.Open(filepath.Join(k.dir, name)); err == nil {
			if _, err := knn.SavedLen(file); errors.Join(err, file.Close()) == nil {
				_ = os.Remove(file.Name()) // the next start finds it again
			}
		}
	}
}
