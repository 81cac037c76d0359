package generator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// callsPerConnection share one, as in etcd's own client. It is slower with a connection for each caller.
const callsPerConnection = 200

// RunPuts is Run for etcd: the keys and values of a workload go to gRPC's Put for its Duration. As many calls
// are in flight as in the pipelines of all its connections, and none of them waits for the others.
func RunPuts(ctx context.Context, target Target, w Workload) (Result, error) {
	w = w.withDefaults()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	ctx, cancel := context.WithTimeout(ctx, w.Duration+w.Timeout)
	defer cancel()
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(true)
	var conns []*http.ClientConn
	callers := w.Connections * w.Pipeline
	for i := range (callers + callsPerConnection - 1) / callsPerConnection {
		c, err := transport.NewClientConn(ctx, "http", target.Address)
		if err != nil {
			return Result{}, fmt.Errorf("connection %d: %w", i+1, err)
		}
		defer c.Close()
		conns = append(conns, c)
	}

	var group sync.WaitGroup
	var mu sync.Mutex // guards histogram, which is too large for each caller to have one
	histogram, pool := newRecorder(), NewDataPool(w.DataMax, w.Seed)
	from, cpuFrom := time.Now(), ownCPU()
	for i := range callers {
		group.Go(func() {
			keys, key := newPicker(w.Keys, w.Seed, i, callers), make([]byte, w.Keys.Size)
			digits := key[copy(key, w.Keys.Prefix):]
			for more := true; more; more = time.Since(from) < w.Duration {
				number, began := keys.next(), time.Now()
				PutDigits(digits, number)
				if err := put(ctx, conns[i%len(conns)], target.Address, key, pool[number%dataPoolBytes:][:w.DataMax]); err != nil {
					fail(err)
					return
				}
				mu.Lock()
				histogram.record(int64(time.Since(began)), 1)
				mu.Unlock()
			}
		})
	}
	group.Wait()
	to, cpuTo := time.Now(), ownCPU()

	r := Result{Name: w.Name, Connections: len(conns), Pipeline: callers / len(conns), Seconds: to.Sub(from).Seconds(), Latency: histogram.summary(), histogram: histogram}
	r.Requests, r.Rate = r.Latency.Count, float64(r.Latency.Count)/r.Seconds
	busy := (cpuTo - cpuFrom).Seconds() / r.Seconds // of one core, to be read beside Run's single thread
	r.Generator = Load{Threads: 1, Busy: busy, Wanted: busy, Saturated: busy >= Saturation}
	return r, context.Cause(ctx)
}

// ownCPU is the CPU time of this process, or 0 on a system that does not tell it.
func ownCPU() time.Duration {
	spent, _ := ProcessCPU(os.Getpid())
	return spent
}

// put makes one call. Its outcome is in the trailers, or in the headers of a reply without a body.
func put(ctx context.Context, c *http.ClientConn, address string, key, value []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/etcdserverpb.KV/Put", bytes.NewReader(putMessage(key, value)))
	if err != nil {
		return err
	}
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	response, err := c.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("put: %w", err)
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return fmt.Errorf("put: %w", err)
	}
	field := func(name string) string { return cmp.Or(response.Trailer.Get(name), response.Header.Get(name)) }
	if status := field("Grpc-Status"); status != "0" {
		return fmt.Errorf("put: HTTP status %d, gRPC status %q: %s", response.StatusCode, status, field("Grpc-Message"))
	}
	return nil
}

// putMessage is a PutRequest in gRPC's frame:
//
//	0 (not compressed) │ length, 4 bytes │ field 1: key │ field 2: value
func putMessage(key, value []byte) []byte {
	const frameBytes, lengthDelimited = 5, 2
	message := make([]byte, frameBytes, frameBytes+2*(1+binary.MaxVarintLen32)+len(key)+len(value))
	for i, field := range [][]byte{key, value} {
		message = append(message, byte(i+1)<<3|lengthDelimited)
		message = append(binary.AppendUvarint(message, uint64(len(field))), field...)
	}
	binary.BigEndian.PutUint32(message[1:], uint32(len(message)-frameBytes))
	return message
}
