//go:build unix

package external

import (
	"bytes"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/persist/backend"
)

// A mapProcess plays a backend process on a map, with one mistake or none.
type mapProcess struct {
	mu      sync.Mutex // guards what follows
	mistake string
	records map[string]string
}

func (p *mapProcess) answer(m message) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	reply := []string{"OK"}
	switch string(m[0]) {
	case "HELLO", "COMMIT":
		return append(reply, "-1")
	case "GET":
		if value, found := p.records[string(m[1])]; found {
			return append(reply, value)
		}
	case "SCAN":
		limit, _ := strconv.Atoi(string(m[3])) // the server sends a number
		for _, key := range slices.Sorted(maps.Keys(p.records)) {
			inRange := key >= string(m[1]) && (key < string(m[2]) || p.mistake == "scan ignores end" && strings.HasPrefix(string(m[2]), probePrefix))
			if value := p.records[key]; inRange && len(reply) < 2*limit && (p.mistake != "scan skips start" || key != string(m[1])) {
				if p.mistake == "scan trims" {
					value = strings.TrimSpace(value)
				}
				reply = append(reply, key, value)
			}
		}
	case "WRITE":
		for change := range slices.Chunk(m[1:], 3) {
			_, has := p.records[string(change[1])]
			switch key, value, put := string(change[1]), change[2], string(change[0]) == "PUT"; {
			case !put && !has && p.mistake == "delete needs the key", len(value) > 1000 && p.mistake == "a limit":
				return []string{"ERROR", "refused"}
			case !put && p.mistake == "delete is a stub", put && has && p.mistake == "put does not replace":
			case !put && p.mistake == "delete clears":
				clear(p.records)
			case !put:
				delete(p.records, key)
			case p.mistake == "put stores text":
				p.records[key] = string(bytes.ToValidUTF8(value, []byte("?")))
			case p.mistake == "put truncates":
				p.records[key] = string(value[:min(len(value), 65535)])
			default:
				p.records[key] = string(value)
			}
		}
	}
	return reply
}

func (p *mapProcess) serve(t *testing.T) (socket string) {
	socket = filepath.Join(socketDir(t), "socket")
	listener, err := net.Listen("unix", socket)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			for id, m, err := readMessage(conn, func(int) {}); err == nil; id, m, err = readMessage(conn, func(int) {}) {
				_, _ = conn.Write(encode(id, p.answer(m)...)) // the next read fails too
			}
			_ = conn.Close()
		}
	}()
	return socket
}

// Each mistake is named, and the same folder and store serve once the mistake is mended.
func TestProbe(t *testing.T) {
	f := func(mistake, want string) {
		t.Helper()
		p := &mapProcess{mistake: mistake, records: map[string]string{}}
		options := backend.Options{Dir: t.TempDir(), Socket: p.serve(t), Timeout: patience, Discard: true}
		if want != "" {
			if _, err := Open(options); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("%s: got %v, want %q", mistake, err, want)
			}
			p.mu.Lock()
			p.mistake = ""
			p.mu.Unlock()
		}
		b, err := Open(options)
		must(t, err)
		must(t, b.Close())
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.records) > 0 {
			t.Errorf("%s: the probe has left %d keys", mistake, len(p.records))
		}
	}
	f("", "")
	f("a limit", "")
	f("scan skips start", "SCAN from "+probeKey(1))
	f("scan ignores end", "a SCAN returns the key")
	f("scan trims", "SCAN returns 0 bytes")
	f("delete is a stub", "after a committed DELETE,")
	f("delete clears", "after a committed DELETE of another key")
	f("delete needs the key", "a batch of DELETE")
	f("put does not replace", "after a committed PUT")
	f("put stores text", "after a committed PUT")
	f("put truncates", "returns 65535 bytes")
}
