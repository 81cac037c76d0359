package proxy

import (
	"slices"
	"sync"
	"time"
)

// idleMax is for how long a link is kept that nobody uses.
const idleMax = 10 * time.Second

// A pool is the links that nobody uses. Safe for concurrent use.
type pool struct {
	mu    sync.Mutex
	idle  map[Target][]*link // the last used last; nil once the pool is closed
	timer *time.Timer        // of trim; nil while there are none
}

func (p *pool) take(to Target) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	links := p.idle[to]
	if len(links) == 0 {
		return nil
	}
	l := links[len(links)-1]
	p.idle[to] = slices.Delete(links, len(links)-1, len(links))
	return l
}

func (p *pool) put(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil || l.conn == nil {
		l.close()
		return
	}
	l.idleSince, p.idle[l.to] = time.Now(), append(p.idle[l.to], l)
	if p.timer == nil {
		p.timer = time.AfterFunc(idleMax, p.trim)
	}
}

func (p *pool) trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeOlder(idleMax)
	if p.timer = nil; len(p.idle) > 0 {
		p.timer = time.AfterFunc(idleMax, p.trim)
	}
}

// closeOlder is called under the lock.
func (p *pool) closeOlder(age time.Duration) {
	for to, links := range p.idle {
		for ; len(links) > 0 && time.Since(links[0].idleSince) >= age; links = links[1:] {
			links[0].close()
		}
		if p.idle[to] = links; len(links) == 0 {
			delete(p.idle, to)
		}
	}
}

// Close ends the connections: those in use when their jobs are over.
func (p *Proxy) Close() {
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	p.pool.closeOlder(0)
	p.pool.idle = nil
}
