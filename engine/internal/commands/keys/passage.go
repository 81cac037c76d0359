package keys

import (
	"hyperkv/resp"
	"hyperkv/shard"
)

// Where the commands that give a value to another key take it. What is wrong with their arguments
// is for them to say.

func renamePassage(db int, args [][]byte) (p shard.Passage, ok bool) {
	return shard.Passage{Key: args[1], NewKey: args[2], From: db, To: db}, true
}

func renameNXPassage(db int, args [][]byte) (p shard.Passage, ok bool) {
	return shard.Passage{Key: args[1], NewKey: args[2], From: db, To: db, Fresh: true}, true
}

func movePassage(db int, args [][]byte) (p shard.Passage, ok bool) {
	to, ok := resp.ParseInt(args[2])
	return shard.Passage{Key: args[1], NewKey: args[1], From: db, To: int(to), Fresh: true}, ok
}

func copyPassage(db int, args [][]byte) (p shard.Passage, ok bool) {
	p = shard.Passage{Key: args[1], NewKey: args[2], From: db, To: db, Copies: true, Fresh: true}
	for i := 3; i < len(args); i++ {
		switch {
		case resp.WordIs(args[i], "REPLACE"):
			p.Fresh = false
		case resp.WordIs(args[i], "DB") && i+1 < len(args):
			i++
			to, ok := resp.ParseInt(args[i])
			if !ok {
				return p, false
			}
			p.To = int(to)
		default:
			return p, false
		}
	}
	return p, true
}
