package browse

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"hyperkv/resp"
)

// An edit is a check, which reads the key, and the writes that the check returns. No other client's write may come between the two.
//
//  1. As a rule the check runs under WATCH, and the writes in a transaction.
//  2. A full server queues no command in a transaction, not even DEL. An edit that needs no memory then runs as a script, which
//     repeats the reads of the check, and writes only if the replies are the same.
//  3. For a user who may not run EVAL, such an edit is one plain command right after the check.
//
// A transaction goes on after a write that is refused. So writes that depend on each other run in the script too, which stops there.

// attemptsMax is how often an edit is tried while other clients change other elements of the key.
const attemptsMax = 8

// A check returns the writes of an edit, or why the edit must not be made.
type check func(leader) (writes [][]string, err error)

// editScript takes the fingerprint of the reads' replies, the number of reads, and then the reads and the writes, each as its
// length and its words. It returns nil if a reply differs, and otherwise the first error or the reply to the first write.
const editScript = `local at, parts = 3, {}
local function call()
  local first = at + 1
  at = first + tonumber(ARGV[at])
  return redis.pcall(unpack(ARGV, first, at - 1))
end
local function add(reply)
  if type(reply) == 'number' then reply = string.format('%.0f', reply) end
  if type(reply) ~= 'table' then parts[#parts + 1] = reply and redis.sha1hex(reply) or '-'
  elseif reply.ok or reply.err then add(reply.ok or reply.err)
  else for _, element in ipairs(reply) do add(element) end end
end
for _ = 1, tonumber(ARGV[2]) do add(call()) end
if redis.sha1hex(table.concat(parts)) ~= ARGV[1] then return nil end
local first
while at <= #ARGV do
  local reply = call()
  if type(reply) == 'table' and reply.err then return reply end
  first = first or reply
end
return first`

// allowOOM lets editScript start on a full server.
const allowOOM = "#!lua flags=allow-oom,allow-cross-slot-keys\n"

// observed is the reads of a check, and their replies as editScript sums them up.
type observed struct {
	reads [][]string
	parts []byte
}

func (o *observed) add(read []string, reply []byte) {
	if read[0] == "MEMORY" { // which only decides how much is compared, and changes while the value does not
		return
	}
	o.reads = append(o.reads, read)
	for rest := scalars(reply); len(rest) > 0; {
		switch v := rest.next(); {
		case v.Null:
			o.parts = append(o.parts, '-')
		case v.Kind != 0: // an empty array at the end has no kind
			sum := sha1.Sum(v.Str)
			o.parts = hex.AppendEncode(o.parts, sum[:])
		}
	}
}

// script returns the EVAL that runs the writes if the reads still have their replies.
func (o *observed) script(header, key string, writes [][]string) []string {
	sum := sha1.Sum(o.parts)
	args := []string{"EVAL", header + editScript, "1", key, hex.EncodeToString(sum[:]), strconv.Itoa(len(o.reads))}
	for _, command := range slices.Concat(o.reads, writes) {
		args = append(append(args, strconv.Itoa(len(command))), command...)
	}
	return args
}

func (l leader) allowsScript(key string) bool { return l.Allows("EVAL", editScript, "1", key) }

func isOOM(err error) bool {
	refused, _ := errors.AsType[resp.Error](err)
	return strings.HasPrefix(string(refused), "OOM ") || strings.HasPrefix(string(refused), "EXECABORT") && strings.Contains(string(refused), " OOM ")
}

// transact runs a check under WATCH and its writes in a transaction, and returns the reply to the first write.
func (l leader) transact(key string, prepare check) (first resp.Value, err error) {
	for range attemptsMax {
		if _, err := l.do("WATCH", key); err != nil {
			return first, err
		}
		watching := l.conns[l.node]
		writes, err := prepare(l)
		if err != nil {
			return first, err
		}
		if l.conns[l.node] != watching { // an optional read has lost the connection, and with it the WATCH
			continue
		}
		if _, err := l.do("MULTI"); err != nil {
			return first, err
		}
		for _, write := range writes {
			if _, err := l.do(write...); err != nil {
				if isOOM(err) { // after any other error the connection is not used again
					_, _ = l.do("EXEC") // ends the failed transaction, and needs no permission for DISCARD
				}
				return first, err
			}
		}
		replies, err := l.do("EXEC")
		for _, reply := range replies.Elems {
			err = cmp.Or(err, reply.Err())
		}
		if err != nil || !replies.Null {
			return at(replies, 0), err
		}
	}
	return first, errBusy
}

// transactWhenFull is transact for an edit that needs no memory, after the refusal of its transaction.
func (l leader) transactWhenFull(key string, prepare check, refusal error) (resp.Value, error) {
	for range attemptsMax {
		observer := l
		observer.observed = new(observed)
		writes, err := prepare(observer)
		switch {
		case err != nil:
			return resp.Value{}, err
		case l.allowsScript(key) && l.allowsAll(writes):
			if first, err := l.do(observer.observed.script(allowOOM, key, writes)...); err != nil || !first.Null {
				return first, err
			}
		case len(writes) == 1:
			return l.do(writes[0]...)
		default:
			return resp.Value{}, refusal
		}
	}
	return resp.Value{}, errBusy
}

func (l leader) allowsAll(commands [][]string) bool {
	return !slices.ContainsFunc(commands, func(command []string) bool { return !l.Allows(command...) })
}

// transactReplacement is transact for a check whose writes add a member and then remove another. If there is no room for the new
// member, the old member stays.
func (l leader) transactReplacement(key string, prepare check) (resp.Value, error) {
	var removal []string // which waits for the end of the transaction
	first, err := l.transact(key, func(l leader) ([][]string, error) {
		writes, err := prepare(l)
		switch removal = nil; {
		case err != nil || len(writes) < 2 || !l.allowsAll(writes): // the transaction then fails as a whole
			return writes, err
		case l.allowsScript(key):
			return [][]string{new(observed).script("", key, writes)}, nil
		}
		removal = writes[1]
		return writes[:1], nil
	})
	if err == nil && removal != nil {
		if _, err := l.do(removal...); err != nil {
			return first, fmt.Errorf("the new member was added, but removing the old member has failed: %v", err)
		}
	}
	return first, err
}
