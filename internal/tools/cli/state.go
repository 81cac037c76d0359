package cli

import (
	"errors"
	"strconv"
	"strings"

	"hyperkv/internal/tools/remote"
	"hyperkv/resp"
)

// A transaction is what the server keeps for a connection between WATCH or MULTI and EXEC.
type transaction struct {
	open     bool // MULTI has succeeded
	watching bool
	queued   int
	// failed says that the server has refused a command, so EXEC will be refused too.
	failed bool
	// deferred are the queued commands that change the session when EXEC runs them, by their position in the queue.
	deferred map[int][]string
	// lost says that the connection has ended. The remaining commands of the transaction must not run on
	// another connection, where they would take effect one by one and without the WATCH.
	lost bool
}

// isEmpty reports whether MULTI on another connection would give the same transaction.
func (t *transaction) isEmpty() bool { return !t.watching && t.queued == 0 && !t.failed }

var errTransactionLost = errors.New("not sent: the connection was lost after MULTI or WATCH, and the transaction with it. DISCARD starts over")

// runInLostTransaction refuses every command until one ends the transaction.
func (s *session) runInLostTransaction(args []string) error {
	switch {
	case isCommand(args, "DISCARD"), isCommand(args, "UNWATCH") && !s.tx.open:
		s.tx = transaction{}
		return s.printReply(resp.Value{Kind: resp.KindSimple, Str: []byte("OK")}, false)
	case isCommand(args, "EXEC"):
		s.tx = transaction{}
		return errors.New("not sent: the connection was lost after MULTI or WATCH, so the transaction has not run")
	}
	return errTransactionLost
}

// track updates the session after a command has been answered.
func (s *session) track(args []string, reply resp.Value) {
	switch tx := &s.tx; {
	case tx.open && isCommand(args, "EXEC"):
		deferred := tx.deferred
		*tx = transaction{}
		for i, result := range reply.Elems {
			if command, ok := deferred[i]; ok {
				s.track(command, result)
			}
		}
	case reply.Err() != nil:
		tx.failed = tx.open
	case tx.open && reply.Text() == "QUEUED":
		if isCommand(args, "SELECT", "AUTH", "HELLO") {
			tx.deferred[tx.queued] = args
		}
		tx.queued++
	case isCommand(args, "MULTI"):
		tx.open, tx.deferred = true, map[int][]string{}
	case isCommand(args, "WATCH"):
		tx.watching = true
	case isCommand(args, "DISCARD", "UNWATCH"):
		*tx = transaction{}
	case isCommand(args, "RESET"):
		*tx = transaction{}
		s.Login, s.auth, s.Database, s.RESP3 = remote.Login{}, nil, 0, false
	case isCommand(args, "SELECT") && len(args) == 2:
		s.Database, _ = strconv.Atoi(args[1]) // the server has accepted the number
	case isCommand(args, "AUTH", "HELLO"):
		if auth := authOf(args); auth != nil {
			s.Login, s.auth = remote.Login{}, auth
		}
		if isCommand(args, "HELLO") && len(args) > 1 {
			s.RESP3 = args[1] == "3"
		}
	}
}

// authOf returns the AUTH command that logs in as args do, or nil if args do not log in.
func authOf(args []string) []string {
	if isCommand(args, "AUTH") {
		return args
	}
	if isCommand(args, "HELLO") {
		for i := 2; i+2 < len(args); i += 2 { // SETNAME has one value
			if strings.EqualFold(args[i], "AUTH") {
				return args[i : i+3]
			}
		}
	}
	return nil
}

// setupCommands returns the commands that give a new connection the state of the session.
func (s *session) setupCommands() (commands [][]string) {
	if s.auth != nil {
		commands = append(commands, s.auth)
	}
	if s.RESP3 {
		commands = append(commands, []string{"HELLO", "3"})
	}
	if s.Database != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(s.Database)})
	}
	return commands
}
