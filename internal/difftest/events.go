package difftest

import (
	"fmt"
	"slices"
	"strings"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// eventClasses are all classes, on the channels that name the event and on those that name a hash's fields.
const eventClasses = "EAmnocSTIV"

// eventsEnd is the channel on which we say that there are no more events for now.
const eventsEnd = "end of events"

// A listener hears of the keyspace events of one server.
type listener struct {
	conn *testkit.Conn
	// expired are those of keys whose time has come. The servers may notice that at different times.
	expired []string
	// overdue are those of keys that got a deadline in the past, which HyperKV does not store.
	overdue map[string]bool
}

// listen has both servers tell of events from now on.
func (p *pair) listen(endpoints [2]Endpoint) error {
	for i, e := range endpoints {
		conn, err := e.dial()
		if err != nil {
			return fmt.Errorf("%s: %w", p.sides[i].name, err)
		}
		p.listeners[i] = &listener{conn: conn, overdue: map[string]bool{}}
		if v, err := p.sides[i].own.Do("CONFIG", "SET", "notify-keyspace-events", eventClasses); err != nil || v.Err() != nil {
			return fmt.Errorf("%s: CONFIG SET: %s", p.sides[i].name, render(v, err))
		}
		for _, subscribe := range [][]string{{"PSUBSCRIBE", "__*key*"}, {"SUBSCRIBE", eventsEnd}} {
			if v, err := conn.Do(subscribe...); err != nil || v.Err() != nil {
				return fmt.Errorf("%s: %s: %s", p.sides[i].name, subscribe[0], render(v, err))
			}
		}
	}
	return nil
}

// heard is what one of the servers has told since it was last asked.
func (p *pair) heard(i int) (events []string, err error) {
	if _, err := p.sides[i].own.Do("PUBLISH", eventsEnd, ""); err != nil {
		return nil, err
	}
	l := p.listeners[i]
	for {
		v, _, err := l.conn.Frame(replyPatience)
		switch {
		case err != nil:
			return nil, err
		case len(v.Elems) != 4: // not a message for a pattern
			return events, nil
		}
		channel, key := v.Elems[2].Text(), testkit.Quote(v.Elems[3].Text())
		if strings.HasSuffix(channel, ":expired") {
			l.expired = append(l.expired, channel+" "+key)
			continue
		}
		events = append(events, channel+" "+key)
	}
}

// compareEvents compares what the servers have told of a step, whose replies agree.
//
// Which keys are missed, and in which order, depends on how a server goes about its work. So the order
// of misses is not compared, nor are those of a command that failed.
func (p *pair) compareEvents(st *Step) (*mismatch, error) {
	if p.listeners[redis] == nil {
		return nil, nil
	}
	var events, misses [2][]string
	for i := range events {
		all, err := p.heard(i)
		if err != nil {
			return p.unreadable(i, "events", err)
		}
		for _, e := range all {
			if !strings.Contains(e, "__:keymiss ") {
				events[i] = append(events[i], e)
			} else if !p.failed {
				misses[i] = append(misses[i], e)
			}
		}
		slices.Sort(misses[i])
	}
	p.forgetNewer(&events)
	if slices.Equal(events[hyperkv], events[redis]) && slices.Equal(misses[hyperkv], misses[redis]) {
		if !p.expires {
			return nil, nil
		}
		p.expires = false
		return p.settleExpired() // or some command says that it has deleted what is no longer there
	}
	text := func(i int) string { return "events: " + strings.Join(append(events[i], misses[i]...), ", ") }
	return &mismatch{command: strings.ToUpper(st.Args[0]), got: [2]string{text(hyperkv), text(redis)}}, nil
}

// forgetNewer takes out the events that differ because the reference is older than what HyperKV
// follows.
func (p *pair) forgetNewer(events *[2][]string) {
	ours, reference := events[hyperkv], events[redis]
	// Since Redis 7.2 consumers are created also when there is nothing for them, and so can be deleted.
	isConsumer := func(e string) bool {
		return strings.Contains(e, "__:xgroup-createconsumer ") || strings.Contains(e, "__:xgroup-delconsumer ")
	}
	ourOthers, itsOthers := slices.DeleteFunc(slices.Clone(ours), isConsumer), slices.DeleteFunc(slices.Clone(reference), isConsumer)
	if len(ours)-len(ourOthers) != len(reference)-len(itsOthers) {
		ours, reference = ourOthers, itsOthers
	}
	// SET with a deadline in the past deletes the key, as EXPIRE does. Before it set the key.
	for i := 0; i+1 < len(reference); i++ {
		set, key, _ := strings.Cut(reference[i], " ")
		expire := strings.Replace(set, ":set", ":expire", 1) + " " + key
		if !strings.HasSuffix(set, ":set") || reference[i+1] != expire || i+1 < len(ours) && slices.Contains(ours[i:], expire) {
			continue
		}
		p.listeners[redis].overdue[strings.Replace(expire, ":expire", ":expired", 1)] = true
		p.expires = true
		from := i
		if i > 0 && reference[i-1] == strings.Replace(set, ":set", ":new", 1)+" "+key {
			from--
		}
		reference = slices.Delete(reference, from, i+2)
		if deleted := strings.Replace(set, ":set", ":del", 1) + " " + key; from < len(ours) && ours[from] == deleted {
			ours = slices.Delete(ours, from, from+1)
		}
		i = from - 1
	}
	events[hyperkv], events[redis] = ours, reference
}

// settleExpired has both servers notice what has expired.
func (p *pair) settleExpired() (*mismatch, error) {
	if m, err := p.sweep(); m != nil || err != nil {
		return m, err
	}
	for i := range p.listeners {
		if _, err := p.heard(i); err != nil {
			return p.unreadable(i, "events", err)
		}
	}
	return nil, nil
}

// hasError says whether a reply is an error, or one of EXEC's is.
func hasError(v resp.Value) bool { return v.Err() != nil || slices.ContainsFunc(v.Elems, hasError) }

// compareExpired has HyperKV tell of all keys whose expiry Redis has told of. There may be more: Redis
// can overwrite a key before it notices.
func (p *pair) compareExpired() (*mismatch, error) {
	if p.listeners[redis] == nil {
		return nil, nil
	}
	if m, err := p.settleExpired(); m != nil || err != nil {
		return m, err
	}
	told := map[string]int{}
	for _, e := range p.listeners[hyperkv].expired {
		told[e]++
	}
	l := p.listeners[redis]
	for _, e := range l.expired {
		if told[e]--; told[e] < 0 && !l.overdue[e] {
			return &mismatch{command: "(expired)", got: [2]string{"(nothing)", e}}, nil
		}
	}
	p.listeners[hyperkv].expired, l.expired = nil, nil
	clear(l.overdue)
	return nil, nil
}
