package replication

import (
	"bytes"
	"slices"

	"hyperkv/internal/effect"
	"hyperkv/resp"
)

// A Redis or Valkey that does not know one command between MULTI and EXEC discards the whole transaction, and acknowledges
// the transaction all the same. All replicas read one stream, so:
//
//  1. Once a replica of a dialect has connected, a unit with a command that the dialect may lack is sent without MULTI and EXEC.
//  2. The backlog may have such a transaction from before. A replica of that dialect cannot resume ahead of the transaction.
//  3. A unit of JSON commands alone stays a transaction: a replica without JSON has nothing to lose in the unit.

// Dialects is a set of dialects: the sum of 1 << Dialect.
type Dialects uint8

// Foreign are all dialects but Native.
const Foreign Dialects = 1<<Plain | 1<<Redis | 1<<Valkey

// framing decides how the effects of one unit are sent.
func (f *Feed) framing(effects []effect.Effect) entry {
	if len(effects) == 1 {
		return entry{kind: plainEntry}
	}
	var lacking Dialects
	onlyJSON := true
	for _, e := range effects {
		lacking |= f.mayLack(e.Args)
		onlyJSON = onlyJSON && hasPrefix(e.Args[0], "JSON.")
	}
	switch {
	case onlyJSON:
		return entry{kind: jsonEntry}
	case lacking&Dialects(f.served.Load()) != 0:
		return entry{kind: plainEntry}
	}
	return entry{kind: transactionEntry, discardedBy: lacking}
}

// mayLackByName stands in for Options.MayLack, for a Host without a command table.
func mayLackByName(args [][]byte) Dialects {
	isAny := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return resp.WordIs(args[0], name) })
	}
	switch {
	case isAny("HPEXPIREAT", "HPERSIST", "HSETEX"):
		return 1 << Plain
	case isAny("SPEXPIREAT", "SPERSIST", "SADDEX", "LMOVEM", "XIDMPRECORD", "XCFGSET", "XNACK"), slices.Contains(args[0], '.'):
		return Foreign
	}
	return 0
}

func hasPrefix(name []byte, prefix string) bool {
	return len(name) > len(prefix) && bytes.EqualFold(name[:len(prefix)], []byte(prefix))
}
