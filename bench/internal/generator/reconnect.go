package generator

import (
	"context"
	"fmt"
	"net"
	"time"

	"hyperkv/resp"
)

// RunReconnecting sends the requests of a workload one after the other, each on a connection of its own, as a PHP page does.
func RunReconnecting(ctx context.Context, t Target, w Workload) (Result, error) {
	w = w.withDefaults()
	requests, err := newRenderer(w, NewDataPool(w.DataMax, w.Seed), 0)
	if err != nil {
		return Result{}, err
	}
	latencies, buffer, from := newRecorder(), make([]byte, readBytesMin), time.Now()
	for range w.Requests {
		began := time.Now()
		if err := askOnce(ctx, t, requests.render(buffer[:0], 0), buffer); err != nil {
			return Result{}, err
		}
		latencies.record(int64(time.Since(began)), 1)
	}
	seconds := time.Since(from).Seconds()
	return Result{Name: w.Name, Connections: 1, Pipeline: 1, Requests: w.Requests, Seconds: seconds, Rate: float64(w.Requests) / seconds, Latency: latencies.summary()}, nil
}

// askOnce connects, sends a request, reads the reply into buffer, and closes the connection.
func askOnce(ctx context.Context, t Target, request, buffer []byte) error {
	c, err := (&net.Dialer{Timeout: DialTimeout, KeepAlive: -1}).DialContext(ctx, t.Network, t.Address)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(DialTimeout)) // if that fails, so does Write
	if _, err := c.Write(request); err != nil {
		return err
	}
	for filled := 0; filled < len(buffer); {
		n, err := c.Read(buffer[filled:])
		if err != nil {
			return err
		}
		filled += n
		if n, err := resp.SkipValue(buffer[:filled]); n > 0 && buffer[0] == '-' {
			return resp.Error(errorText(buffer[:n]))
		} else if n > 0 || err != nil {
			return err
		}
	}
	return fmt.Errorf("the reply is longer than %d bytes", len(buffer))
}
