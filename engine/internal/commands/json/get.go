package json

import (
	"cmp"

	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
)

// JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path ...]
func get(r *request) error {
	var room [4][]byte
	paths, format, err := r.getOptions(room[:0])
	if err != nil {
		return err
	}
	if exists, err := r.open(r.Key()); !exists {
		return cmp.Or(err, r.Reply.Null())
	}
	switch {
	case format != asOneText && r.Reply.Proto == 3:
		return r.getExpanded(paths, format)
	case len(paths) > 1:
		return r.getSeveral(paths)
	}
	matches, err := r.find(paths[0])
	if err != nil {
		return err
	}
	r.beginText()
	if err := r.printMatches(matches, r.path.Legacy); err != nil {
		return err
	}
	return r.endText()
}

// getOptions appends the paths, at least one, and gives the printer its layout. Options may stand between paths.
func (r *request) getOptions(paths [][]byte) ([][]byte, replyFormat, error) {
	var format []byte
	for i := 2; i < len(r.Args); i++ {
		var option *[]byte
		switch arg := r.Args[i]; {
		case len(arg) == 0 || arg[0] == '$' || arg[0] == '.':
		case resp.WordIs(arg, "NOESCAPE"):
			continue
		case resp.WordIs(arg, "INDENT"):
			option = &r.printer.Indent
		case resp.WordIs(arg, "NEWLINE"):
			option = &r.printer.Newline
		case resp.WordIs(arg, "SPACE"):
			option = &r.printer.Space
		case resp.WordIs(arg, "FORMAT"):
			if option = &format; r.Reply.Proto != 3 && len(paths) == 0 {
				return nil, 0, errFormatRESP2
			}
		}
		if option == nil {
			paths = append(paths, r.Args[i])
		} else if i++; i == len(r.Args) {
			return nil, 0, r.errArity()
		} else {
			*option = r.Args[i]
		}
	}
	if len(paths) == 0 {
		paths = append(paths, legacyRoot)
	}
	if format == nil {
		return paths, asOneText, nil
	}
	if f, known := replyFormats[string(format)]; known && f != asTexts {
		return paths, f, nil
	}
	return nil, 0, errReplyFormat
}

// getSeveral answers an object with a member for each path. A path that cannot be parsed is left out.
func (r *request) getSeveral(paths [][]byte) error {
	legacy, seen := true, map[string]bool{}
	for _, path := range paths {
		legacy = legacy && jsonpath.IsLegacy(path)
	}
	p := r.beginText()
	p.Begin(packed.Object)
	for _, path := range paths {
		if seen[string(path)] || r.path.Parse(path) != nil {
			continue
		}
		matches, err := r.search.Find(&r.path)
		if err != nil {
			return err
		}
		p.Item(len(seen))
		p.Name(path)
		if err := r.printMatches(matches, legacy); err != nil {
			return err
		}
		if seen[string(path)] = true; p.Overflowed() {
			break
		}
	}
	p.End(packed.Object, len(seen))
	return r.endText()
}

// getExpanded answers an array of matches for each path.
func (r *request) getExpanded(paths [][]byte, format replyFormat) (err error) {
	r.Reply.Array(len(paths))
	for _, path := range paths {
		var matches []jsonpath.Match
		if r.path.Parse(path) == nil {
			if matches, err = r.search.Find(&r.path); err != nil {
				return err
			}
		}
		if err := r.replyEach(matches, func(v packed.Value) error { return r.replyAs(format, v) }); err != nil {
			return err
		}
	}
	return nil
}

// JSON.MGET key [key ...] path
//
// A key of another type, and a wrong path, get null.
func mget(r *request) error {
	keys := r.Args[1 : len(r.Args)-1]
	parsed := r.path.Parse(r.Args[len(r.Args)-1]) == nil
	r.countedBytes = map[uint64]int{}
	r.Reply.Array(len(keys))
	for _, key := range keys {
		if exists, _ := r.open(key); !exists || !parsed {
			r.Reply.Null()
			continue
		}
		matches, err := r.search.Find(&r.path)
		if err != nil {
			return err
		}
		if r.beginText(); r.printMatches(matches, r.path.Legacy) != nil {
			r.Reply.Null()
		} else if err := r.endText(); err != nil {
			return err
		}
	}
	return nil
}
