//go:build linux

package stress

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/testkit/netns"
)

var (
	binary     = flag.String("binary", "", "the absolute path of the hyperkv to test; without it no story is played")
	length     = flag.Duration("time", 10*time.Minute, "for how long new stories begin")
	seed       = flag.Uint64("seed", 0, "the seed from which the stories are drawn; 0 is any")
	oneStory   = flag.String("story", "", "a story to play instead")
	mended     = flag.Bool("mended", false, "play the stories of mended faults first")
	witnesses  = flag.Bool("witnesses", false, "play the witnesses of known faults first, and fail if one does not show its fault")
	only       = flag.String("only", "", `conditions for the stories, such as "nodes lmdb|rocksdb !tight"`)
	atOnce     = flag.Int("at-once", 2, "how many stories are played side by side")
	shrinkTime = flag.Duration("shrink", 5*time.Minute, "for how long the first story that fails is shrunk")
	patience   = flag.Duration("patience", testkit.Patience, "how long a server may take for what must happen in the end")
	keep       = flag.String("keep", os.TempDir(), "where stories have their files, and failed ones leave their logs")
)

func TestMain(m *testing.M) {
	if flag.Parse(); *binary != "" {
		testkit.DownloadLastRelease()
		if err := netns.Isolate(); err != nil {
			log.Fatal("stories need root, ip and nft: ", err)
		}
	}
	m.Run()
}

// results are those of a run. Safe for concurrent use.
type results struct {
	mu             sync.Mutex
	played, failed int
	symptoms       map[symptom]int
	known          map[*knownFault]int
	first          story
	firstSymptom   symptom
}

func (r *results) play(t *testing.T, s story) []finding {
	began := time.Now()
	findings, dir := play(t, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.played++
	verdict := "ok"
	if at := slices.IndexFunc(findings, func(f finding) bool { return f.fault == nil }); at >= 0 {
		verdict = "FAIL"
		if r.failed++; r.failed == 1 {
			r.first, r.firstSymptom = s, findings[at].symptom
		}
	}
	if fmt.Printf("%-4s %3.0fs %v\n", verdict, time.Since(began).Seconds(), s); len(findings) > 0 {
		fmt.Println("     logs:", dir)
	}
	for _, f := range findings {
		fmt.Printf("     %s: %s\n", f.symptom, f.seen)
		if f.fault != nil {
			fmt.Println("     which is known:", f.fault.cause)
			r.known[f.fault]++
		} else {
			r.symptoms[f.symptom]++
		}
	}
	return findings
}

func TestStories(t *testing.T) {
	if *binary == "" {
		t.Skip("runs in make stress")
	}
	r := &results{symptoms: map[symptom]int{}, known: map[*knownFault]int{}}
	if *oneStory == "" {
		r.playDrawn(t)
	} else if s, err := parseStory(*oneStory); err != nil {
		t.Fatal(err)
	} else {
		r.play(t, s)
	}
	fmt.Printf("%d of %d stories failed\n", r.failed, r.played)
	for _, fault := range knownFaults {
		fmt.Printf("known fault, seen in %d: %s\n", r.known[fault], fault.cause)
	}
	for _, s := range slices.Sorted(maps.Keys(r.symptoms)) {
		t.Errorf("%s in %d", s, r.symptoms[s])
	}
	if deadline := time.Now().Add(*shrinkTime); r.failed > 0 && *shrinkTime > 0 {
		t.Error(r.firstSymptom, "needs no more than:", shrink(r.first, func(s story) bool {
			if time.Now().After(deadline) {
				return false
			}
			findings, _ := play(t, s)
			return hasSymptom(findings, r.firstSymptom)
		}))
	}
}

func (r *results) playDrawn(t *testing.T) {
	first := cmp.Or(*seed, rand.Uint64N(1_000_000_000))
	fmt.Println("drawing stories with -seed", first)
	g, places := newGenerator(first), make(chan struct{}, max(*atOnce, 1))
	var playing sync.WaitGroup
	start := func(play func()) {
		playing.Go(func() {
			play()
			<-places
		})
	}
	deadline := time.Now().Add(*length)
	for i := 0; *witnesses && i < len(knownFaults); i++ {
		places <- struct{}{}
		fault, s := knownFaults[i], mustParse(t, knownFaults[i].witness)
		start(func() {
			if !fault.isShownBy(func() []finding { return r.play(t, s) }) {
				t.Errorf("the witness no longer shows that %s: delete the known fault, and add its witness to the mended stories", fault.cause)
			}
		})
	}
	for i := 0; *mended && i < len(mendedStories); i++ {
		if !testkit.IsDue(i) {
			continue
		}
		places <- struct{}{}
		s := mustParse(t, mendedStories[i])
		start(func() { r.play(t, s) })
	}
	for {
		if places <- struct{}{}; time.Now().After(deadline) {
			break
		}
		s, found := g.next(*only)
		if !found {
			t.Errorf("no story has %q", *only)
			break
		}
		start(func() { r.play(t, s) })
	}
	playing.Wait()
	fmt.Println(len(g.met), "pairs of entries have met")
}
