package group_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
)

// A list is a state to which words are appended. Whatever is lost, repeated or out of order shows in it.
type list struct {
	mu         sync.Mutex
	words      []string
	leadership *group.Leadership
	bookmark   *group.Bookmark // nil while it is loaded
	kept       []byte          // the bookmark with which the words came from an earlier process
	loads      int
	feed       []string // all words that Apply was given

	failures  atomic.Int64 // how many more times Apply fails
	loadNanos atomic.Int64
	stalled   atomic.Pointer[chan struct{}] // Apply waits until it is closed
}

// originBallast marks batches that have no words.
const originBallast = 9

// stall keeps Apply from returning until resume is called.
func (s *list) stall() (resume func()) {
	resumed := make(chan struct{})
	s.stalled.Store(&resumed)
	return sync.OnceFunc(func() { close(resumed) })
}

func (s *list) Lead(l *group.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leadership = l
}

func (s *list) Follow() { s.Lead(nil) }

func (s *list) Apply(b group.Batch) error {
	if resumed := s.stalled.Load(); resumed != nil {
		<-*resumed
	}
	if b.Origin == originBallast {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	words := strings.Fields(string(b.Effects))
	if s.feed = append(s.feed, words...); !b.Own {
		s.words = append(s.words, words...)
	}
	if s.bookmark, s.kept = nil, nil; s.failures.Add(-1) >= 0 {
		return errors.New("a bad effect")
	}
	s.bookmark = &b.Bookmark
	return nil
}

func (s *list) Resume() []byte { return s.kept }

func (s *list) Mark(b group.Bookmark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bookmark = &b
}

// A checkpoint is what a list leaves to the next process.
type checkpoint struct {
	words    []string
	bookmark []byte
}

func (s *list) checkpoint() checkpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bookmark == nil {
		return checkpoint{slices.Clip(s.words), s.kept}
	}
	return checkpoint{slices.Clip(s.words), s.bookmark.Encode()}
}

func (s *list) loaded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loads > 0
}

func (s *list) Cut(atCut func()) func(io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	atCut()
	words := s.words
	return func(w io.Writer) error {
		time.Sleep(time.Millisecond)
		_, err := io.WriteString(w, strings.Join(words, " "))
		return err
	}
}

func (s *list) Load(snapshot io.Reader) (err error) {
	var text []byte
	if time.Sleep(time.Duration(s.loadNanos.Load())); snapshot != nil {
		text, err = io.ReadAll(snapshot)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.words, s.bookmark, s.kept, s.loads = strings.Fields(string(text)), nil, nil, s.loads+1
	return err
}

// A reply is the list after a command.
type reply struct {
	leadership *group.Leadership // nil if the command was refused
	ticket     group.Ticket
	words      []string
}

func (s *list) write(word string) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leadership == nil {
		return reply{}
	}
	defer s.leadership.Flush()
	s.words = append(s.words, strings.TrimSpace(word))
	return reply{s.leadership, s.leadership.Record(0, time.Now().UnixMilli(), []byte(word+" ")), s.words}
}

func (s *list) read(level group.ReadLevel) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leadership == nil {
		return reply{}
	}
	return reply{s.leadership, s.leadership.Read(level), s.words}
}

func (s *list) readStale(r *group.Replica) (words []string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.words, r.ServesStale(0)
}

func (s *list) leads() bool { return s.read(group.ReadLeader).leadership != nil }

func (s *list) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.words, " ")
}

func (s *list) wasFed(word string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.feed, word)
}
