package rdb

import (
	"fmt"

	"hyperkv/internal/search/lexicon"
)

// Redis' search module keeps its dictionaries in an auxiliary record behind the keys. Some versions also write one before the keys,
// which has only its first item.
//
//	record       when it was written │ count │ dictionary …
//	dictionary   name │ count │ word, score …
const (
	redisDictionaryModule  = "scdtype00"
	redisDictionaryVersion = 1
	redisBeforeKeys        = 1
)

// redisDictionaries shows the dictionaries of a record to Body.Index. What cannot be understood is passed over.
func (b *Body) redisDictionaries() error {
	d := &redisIndexReader{r: b.Reader}
	if d.number() == redisBeforeKeys {
		return b.skipModuleValues()
	}
	for left := d.number(); left > 0 && !d.isLost; left-- {
		x := Index{Name: d.text()}
		var words []lexicon.Pair
		for count := d.number(); count > 0 && !d.isLost; count-- {
			words = append(words, lexicon.Pair{Key: []byte(d.text())})
			d.item(ModuleDouble)
		}
		var err error
		if x.Words, err = x.Words.With(words); err != nil {
			b.pass(fmt.Sprintf("%v, since %v", x, err))
		} else if !d.isLost && len(words) > 0 {
			if err := b.Index(x); err != nil {
				return err
			}
		}
	}
	if d.isLost && d.err == nil {
		b.pass("dictionaries for spelling that cannot be read")
	}
	if d.err != nil || d.hasEnded {
		return d.err
	}
	return b.skipModuleValues()
}
