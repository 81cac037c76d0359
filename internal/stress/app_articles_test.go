//go:build linux

package stress

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
)

// prose has 20,000 words, a few of them frequent.
var prose = sync.OnceValue(func() string {
	var text strings.Builder
	for words := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 10, 20_000); text.Len() < 4*mib; {
		text.WriteString("w" + strconv.FormatUint(words.Uint64()*7919, 36) + " ")
	}
	return text.String()
})

// Articles are hashes with a full-text index.
func newArticles(l *workload) application {
	l.itemBytes = min(l.itemBytes, 100*kib)
	body := func(id int) string { return prose()[id*7919%(3*mib):][:l.itemBytes] }
	return hashDocuments(l, body).indexed(l, "HASH", "id NUMERIC body TEXT")
}

func hashDocuments(l *workload, body func(id int) string) records {
	return records{
		add:    func(id int) command { return command{"HSET", l.key(id), "id", itoa(id), "body", body(id)} },
		remove: func(id int) command { return command{"UNLINK", l.key(id)} },
		read:   func(id int) command { return command{"HGET", l.key(id), "body"} },
		want:   body,
	}
}
