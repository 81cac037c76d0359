package config

// Require is OnChange for a function that only checks the value. A Scratch has such functions too.
func (p *Params) Require(name string, check func(newValue string) error) {
	p.OnChange(name, check)
	e := p.must(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	e.checks = append(e.checks, check)
}

// Scratch returns settings on which a change can be tried. They begin with the configured values, and refuse what Require refuses.
func (p *Params) Scratch() *Params {
	scratch := NewParams(p.config)
	scratch.original = p
	p.mu.Lock()
	defer p.mu.Unlock()
	for k, e := range p.entries {
		scratch.entries[k].store(e.configured)
		scratch.entries[k].subscribers = append([]func(string) error(nil), e.checks...)
	}
	return scratch
}

// configured is the value to which Unset returns. It is called under the lock.
func (p *Params) configured(e *entry) value {
	if p.original == nil {
		return e.configured
	}
	p.original.mu.Lock() // Rewrite may have changed the value since the scratch was made
	defer p.original.mu.Unlock()
	return p.original.entries[e.key].configured
}
