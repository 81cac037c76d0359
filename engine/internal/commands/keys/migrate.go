package keys

import (
	"bytes"
	"math"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/resp"
)

const migrateAccess = "RW access delete"

var migrating = []engine.Command{{
	Name: "MIGRATE", Arity: -6, Start: startMigrate, Session: migrateInside, Find: migrateKeys, Redact: redactMigrate,
	Flags: engine.Write | engine.MovableKeys | engine.NoMulti | engine.Dangerous,
	Keys: []engine.KeySpec{
		{Access: migrateAccess, First: 3, Step: 1},
		{Access: migrateAccess + " incomplete", Keyword: "KEYS", From: -2, Last: -1, Step: 1},
	},
	Tips:       []string{"nondeterministic_output"},
	Summary:    "Moves keys to another server, deleting each here once it has arrived.",
	Since:      "2.6.0",
	Complexity: "O(N) with the size of the values, here, there and on the way; other clients are served meanwhile",
	Syntax: `host port:integer key-selector(key | "") destination-db:integer timeout:integer [COPY] [REPLACE] ` +
		"[authentication(AUTH password | AUTH2 username password)] [KEYS key [key ...]]",
	History: []string{
		"3.0.0: Added the `COPY` and `REPLACE` options.",
		"3.0.6: Added the `KEYS` option.",
		"4.0.7: Added the `AUTH` option.",
		"6.0.0: Added the `AUTH2` option.",
	},
}}

const (
	errMigrateKeys resp.Error = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
	errMigrateExec resp.Error = "ERR Command not allowed inside a transaction"
	errNoNetwork   resp.Error = "ERR MIGRATE is not available here: this store does not speak to other servers"

	// migratePatience is how long the other server may be silent if the time-out is none.
	migratePatience = time.Second
)

// A migration is what a MIGRATE asks for.
type migration struct {
	host             string
	port             int
	database         int64 // there
	patience         time.Duration
	copies, replaces bool
	login            [][]byte // the words behind AUTH
	keys             [][]byte // each once
}

// optionWords says how many words an option of MIGRATE takes besides its own, -1 for one that
// there is not, and whether they are secret.
func optionWords(option []byte) (n int, secret bool) {
	switch {
	case resp.WordIs(option, "COPY"), resp.WordIs(option, "REPLACE"):
		return 0, false
	case resp.WordIs(option, "AUTH"):
		return 1, true
	case resp.WordIs(option, "AUTH2"):
		return 2, true
	}
	return -1, false
}

// migrateOptions is where the options begin.
const migrateOptions = 6

// parseMigrate reads the arguments, of which it keeps nothing.
func parseMigrate(args [][]byte) (m migration, err error) {
	named := args[3:4]
	for i := migrateOptions; i < len(args); {
		if resp.WordIs(args[i], "KEYS") {
			if len(args[3]) > 0 {
				return m, errMigrateKeys
			}
			named = args[i+1:]
			break
		}
		n, secret := optionWords(args[i])
		if n < 0 || i+n >= len(args) {
			return m, resp.ErrSyntax
		}
		switch {
		case secret:
			m.login = nil
			for _, word := range args[i+1 : i+1+n] {
				m.login = append(m.login, bytes.Clone(word))
			}
		case resp.WordIs(args[i], "COPY"):
			m.copies = true
		default:
			m.replaces = true
		}
		i += 1 + n
	}
	millis, ok := resp.ParseInt(args[5])
	if !ok {
		return m, resp.ErrNotInteger
	}
	if m.database, ok = resp.ParseInt(args[4]); !ok {
		return m, resp.ErrNotInteger
	}
	m.patience = time.Duration(min(millis, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	if millis <= 0 {
		m.patience = migratePatience
	}
	m.host = string(args[1])
	if port, ok := resp.ParseInt(args[2]); ok && port > 0 && port <= math.MaxUint16 {
		m.port = int(port) // nobody listens on another
	}
	seen := make(map[string]bool, len(named))
	for _, key := range named {
		if !seen[string(key)] {
			seen[string(key)] = true
			m.keys = append(m.keys, bytes.Clone(key))
		}
	}
	return m, nil
}

// identity tells apart who may use whose connection.
func (m *migration) identity() string {
	return string(bytes.Join(m.login, []byte{0}))
}

// migrateKeys finds the keys.
func migrateKeys(args [][]byte) (keys []int, err error) {
	for i := migrateOptions; i < len(args) && len(args[3]) == 0; {
		if resp.WordIs(args[i], "KEYS") {
			for i++; i < len(args); i++ {
				keys = append(keys, i)
			}
			return keys, nil
		}
		n, _ := optionWords(args[i])
		i += 1 + max(n, 0)
	}
	return []int{3}, nil
}

var redactedWord = []byte("(redacted)")

// redactMigrate hides the login.
func redactMigrate(args [][]byte) [][]byte {
	shown := append([][]byte(nil), args...)
	for i := migrateOptions; i < len(shown) && !resp.WordIs(shown[i], "KEYS"); {
		n, secret := optionWords(args[i])
		for end := min(i+1+max(n, 0), len(shown)); i+1 < end; i++ {
			if secret {
				shown[i+1] = redactedWord
			}
		}
		i++
	}
	return shown
}

// migrateInside is MIGRATE where it must not wait.
func migrateInside(*engine.Context) error { return errMigrateExec }

// MIGRATE host port key|"" destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password]
// [KEYS key [key ...]]
//
// The client waits; nobody else does. See departure.go for what becomes of a key that others
// change meanwhile.
func startMigrate(s *engine.Session, c *engine.Command, args [][]byte) bool {
	m, err := parseMigrate(args)
	e := s.Engine()
	peers := e.Peers()
	if err == nil && peers == nil {
		err = errNoNetwork
	}
	if err != nil {
		s.Refuse(c, err)
		return true
	}
	if e.Cluster() != nil {
		m.patience = min(m.patience, clusterPatience)
	}
	j := &journey{migration: m, engine: e, peers: peers, from: s.DB()}
	kept := make([][]byte, len(args))
	for i, arg := range args {
		kept[i] = bytes.Clone(arg)
	}
	answer := s.Later(c, kept...)
	go func() {
		err := peers.Errand(j.run)
		answer(func(w *resp.Writer) error {
			switch {
			case err != nil:
				return err
			case j.found == 0:
				return w.Simple("NOKEY")
			}
			return w.OK()
		})
	}()
	return true
}

// clusterPatience is how long a node of a cluster waits for a silent server at most: meanwhile the lead of the
// keys cannot change hands.
const clusterPatience = 5 * time.Second

// targetError is how an error of the other server is told.
func targetError(line []byte) error {
	return resp.Error("ERR Target instance replied with error: " + strings.ToValidUTF8(string(line[1:]), "?"))
}
