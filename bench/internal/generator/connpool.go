package generator

import "context"

// A ConnPool keeps the connections of a workload open between its runs, as clients do. Otherwise a short run would mostly
// show what a server spends on new connections. A nil pool keeps none. Owned by one goroutine.
type ConnPool struct{ conns []*conn }

// dial is dialConn for the indexes 0, 1, 2… of a run. After a run that has failed, the pool must be closed.
func (p *ConnPool) dial(ctx context.Context, t Target, index int, first ...string) (*conn, error) {
	if p != nil && index < len(p.conns) {
		return p.conns[index], nil
	}
	c, err := dialConn(ctx, t, index, first...)
	if p != nil && err == nil {
		c.pooled, p.conns = true, append(p.conns, c)
	}
	return c, err
}

// Close leaves the pool empty, and ready for another workload.
func (p *ConnPool) Close() {
	for _, c := range p.conns {
		c.pooled = false
		c.close()
	}
	p.conns = nil
}
