package progress

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/quantity"
)

// How often progress is shown, on a terminal and elsewhere.
const (
	liveEvery = 200 * time.Millisecond
	lineEvery = 5 * time.Second
)

// A Meter counts the bytes and keys of one step of work after the other. A nil one shows nothing.
// Safe for concurrent use.
type Meter struct {
	keys, bytes, total atomic.Int64

	out  io.Writer
	live bool // one line that changes
	quit chan struct{}
	over sync.WaitGroup

	mu    sync.Mutex // guards what follows, and out
	step  string
	began time.Time
	watch func() int64
	rests bool // between steps
	shown bool // the line that changes is there
}

// Start shows progress on out until Stop, from the first Begin on.
func Start(out io.Writer) *Meter {
	if IsTerminal(out) {
		return start(out, true, liveEvery)
	}
	return start(out, false, lineEvery)
}

func start(out io.Writer, live bool, every time.Duration) *Meter {
	m := &Meter{out: out, live: live, rests: true, quit: make(chan struct{})}
	m.over.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				m.show()
			case <-m.quit:
				return
			}
		}
	})
	return m
}

// IsTerminal says that somebody looks at what is written.
func IsTerminal(out io.Writer) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// Begin begins a step of about so many bytes, 0 if that is not known.
func (m *Meter) Begin(step string, total int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.step, m.began, m.watch, m.rests = step, time.Now(), nil, false
	m.keys.Store(0)
	m.bytes.Store(0)
	m.total.Store(total)
}

// Rest shows nothing until the next Begin.
func (m *Meter) Rest() {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.rests = true
		m.clear()
	}
}

// Watch has bytes asked for those of the step that nobody adds, on another goroutine.
func (m *Meter) Watch(bytes func() int64) {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.watch = bytes
	}
}

// Expect adds to the bytes that the step will have.
func (m *Meter) Expect(bytes int64) {
	if m != nil {
		m.total.Add(bytes)
	}
}

// Add counts bytes that are done.
func (m *Meter) Add(bytes int64) {
	if m != nil {
		m.bytes.Add(bytes)
	}
}

// AddKeys counts keys that are done.
func (m *Meter) AddKeys(keys int64) {
	if m != nil {
		m.keys.Add(keys)
	}
}

// Reader counts what is read of src.
func (m *Meter) Reader(src io.Reader) io.Reader { return countedReader{src, m} }

type countedReader struct {
	io.Reader
	m *Meter
}

func (c countedReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.m.Add(int64(n))
	return n, err
}

// Beside is out for lines that may go to the same terminal.
func (m *Meter) Beside(out io.Writer) io.Writer {
	if m == nil {
		return out
	}
	return besideWriter{out, m}
}

type besideWriter struct {
	out io.Writer
	m   *Meter
}

func (w besideWriter) Write(p []byte) (int, error) {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	w.m.clear()
	return w.out.Write(p)
}

func (m *Meter) clear() {
	if m.shown {
		fmt.Fprint(m.out, "\r\x1b[K")
	}
	m.shown = false
}

// Counted is what the step has done so far, and in which time.
func (m *Meter) Counted() (keys, bytes int64, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counted()
}

func (m *Meter) counted() (keys, bytes int64, took time.Duration) {
	if bytes = m.bytes.Load(); m.watch != nil {
		bytes += m.watch()
	}
	return m.keys.Load(), bytes, max(time.Since(m.began), time.Millisecond)
}

func (m *Meter) show() {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys, bytes, took := m.counted()
	if m.rests || !m.live && took < time.Second { // it has no rate yet
		return
	}
	text := m.step + ": " + describe(keys, bytes, m.total.Load(), took)
	if m.shown = m.live; m.live {
		// Without wrapping, which would leave a line behind each time.
		fmt.Fprintf(m.out, "\r\x1b[?7l%s\x1b[K\x1b[?7h", text)
	} else {
		fmt.Fprintln(m.out, text)
	}
}

func describe(keys, bytes, total int64, took time.Duration) (text string) {
	if keys > 0 {
		text = fmt.Sprintf("%s (%.0f a second), ", quantity.Of(uint64(keys), "key"), float64(keys)/took.Seconds())
	}
	rate := float64(bytes) / took.Seconds()
	if bytes <= 0 || bytes >= total {
		return text + fmt.Sprintf("%s, %s/s, for %s now", quantity.Bytes(bytes), quantity.Bytes(int64(rate)), took.Round(time.Second))
	}
	left := time.Duration(min(float64(total-bytes)/rate, 1e9)) * time.Second
	return text + fmt.Sprintf("%s of %s, %s/s, about %s left", quantity.Bytes(bytes), quantity.Bytes(total), quantity.Bytes(int64(rate)), max(left, time.Second))
}

// Stop ends the showing.
func (m *Meter) Stop() {
	close(m.quit)
	m.over.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clear()
}
