package watch

import (
	"sync"
	"time"

	"hyperkv/resp"
)

const (
	// A Recorder keeps recordedMax samples, recordEvery apart: an hour. The first intervals are shorter.
	recordEvery = 10 * time.Second
	recordedMax = 360
)

// Counters returns a server's INFO text and its reply to LATENCY HISTOGRAM in RESP2. One goroutine calls it.
type Counters func() (info string, latencies []byte)

// A Recorder keeps the figures of the last hour, whether or not anybody looks. Safe for concurrent use.
type Recorder struct {
	// Stop ends the recording, and waits for a sample that is being taken.
	Stop func()

	mu      sync.Mutex // guards samples
	samples []sample   // the oldest first
}

// A sample has the values of all lines of all figures, in their order.
type sample struct {
	millis int64
	values []float64
}

// A History is the past of the figures of a Picture, in the same order.
type History struct {
	Times   []int64  `json:"times"`
	Figures []Figure `json:"figures"`
}

// StartRecorder begins to record.
func StartRecorder(counters Counters) *Recorder {
	stop, stopped := make(chan struct{}), make(chan struct{})
	r := &Recorder{Stop: sync.OnceFunc(func() { close(stop); <-stopped })}
	read := func() *reading {
		info, latencies := counters()
		v, _, _ := resp.ReadValue(latencies) // an unreadable reply has no latencies
		return &reading{at: time.Now(), info: parseFields(info, "\r\n", ":"), latencies: parseLatencies(v)}
	}
	go func() {
		defer close(stopped)
		var before *reading
		for wait := time.Second; ; wait = min(2*wait, recordEvery) {
			select {
			case <-stop:
				return
			case <-time.After(wait):
			}
			now := read()
			if before != nil {
				r.add(now.at, newChange(before, now).figures())
			}
			before = now
		}
	}()
	return r
}

func (r *Recorder) add(at time.Time, figures []Figure) {
	s := sample{millis: at.UnixMilli()}
	for _, f := range figures {
		for _, l := range f.Lines {
			s.values = append(s.values, l.Values[0])
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples[max(len(r.samples)+1-recordedMax, 0):], s)
}

// History returns what has been recorded. Without withLatency, the latencies are Unknown.
func (r *Recorder) History(withLatency bool) History {
	r.mu.Lock()
	samples := r.samples // add never changes an element
	r.mu.Unlock()
	h := History{Times: []int64{}, Figures: newChange(&reading{}, &reading{}).figures()}
	for _, s := range samples {
		h.Times = append(h.Times, s.millis)
	}
	column := 0
	for i := range h.Figures {
		f := &h.Figures[i]
		f.Text, f.Note = "", ""
		for j := range f.Lines {
			values := make([]float64, len(samples))
			for k, s := range samples {
				if values[k] = s.values[column]; f.Unit == "micros" && !withLatency {
					values[k] = Unknown
				}
			}
			f.Lines[j].Values = values
			column++
		}
	}
	return h
}
