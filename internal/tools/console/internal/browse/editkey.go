package browse

import (
	"errors"
	"fmt"
	"strings"

	"hyperkv/resp"
)

var (
	// ErrKeyChanged is the ErrConflict that a request without a Version does not get.
	ErrKeyChanged = fmt.Errorf("%w: another client has changed this key since it was loaded", ErrConflict)
	errOtherSlot  = fmt.Errorf("%w: a cluster renames a key only within its hash slot. Both names need the same {tag}", ErrRequest)
)

// editKey runs an action on the whole key, if the key still has the Type and the Version that the request names.
func (l leader) editKey(q *EditRequest) error {
	key := string(q.Key)
	command, errIfZero, err := l.keyCommand(q)
	if err != nil {
		return err
	}
	prepare := func(l leader) ([][]string, error) { return [][]string{command}, l.checkKey(q) }
	var reply resp.Value
	if q.Version != nil && l.Allows("WATCH", key) && l.Allows("MULTI") && l.Allows("EXEC") {
		if reply, err = l.transact(key, prepare); isOOM(err) && q.Action != "replace" {
			reply, err = l.transactWhenFull(key, prepare, err)
		}
		if err == errBusy {
			err = ErrKeyChanged
		}
	} else if err = l.checkKey(q); err == nil {
		reply, err = l.do(command...)
	}
	switch refused, _ := errors.AsType[resp.Error](err); {
	case strings.HasPrefix(string(refused), "CROSSSLOT"):
		return errOtherSlot
	case err == nil && reply.Kind == resp.KindInt && reply.Int == 0:
		return errIfZero
	}
	return err
}

// keyCommand returns the command of an action, and what the reply 0 means.
func (l leader) keyCommand(q *EditRequest) (command []string, errIfZero, err error) {
	key := string(q.Key)
	switch {
	case q.Action == "delete" && l.Allows("UNLINK", key):
		return []string{"UNLINK", key}, nil, nil
	case q.Action == "delete":
		return []string{"DEL", key}, nil, nil
	case q.Action == "replace" && q.Type == "string":
		return []string{"SET", key, string(q.Value), "KEEPTTL"}, nil, nil
	case q.Action == "replace" && q.Type == documentType:
		return []string{"JSON.SET", key, "$", withoutBOM(q.Value)}, nil, nil
	case q.Action == "expire" && q.Seconds == 0:
		return []string{"PERSIST", key}, nil, nil
	case q.Action == "expire":
		return []string{"EXPIRE", key, itoa(q.Seconds)}, errGone, nil
	case q.Action == "rename" && len(q.Name) > 0:
		_, from := l.Locate(q.Key)
		if _, to := l.Locate(q.Name); to != from {
			return nil, nil, errOtherSlot
		}
		return []string{"RENAMENX", key, string(q.Name)}, errExists, nil
	case q.Action == "rename":
		return nil, nil, fmt.Errorf("%w: the new name is empty", ErrRequest)
	}
	return nil, nil, fmt.Errorf("%w: the type %q has no action %q", ErrRequest, q.Type, q.Action)
}

func (l leader) checkKey(q *EditRequest) error {
	if q.Type == "" {
		return nil
	}
	key := string(q.Key)
	switch kind, err := l.do("TYPE", key); {
	case err != nil:
		return err
	case kind.Text() != q.Type:
		return errGone
	case q.Version == nil:
		return nil
	}
	now := l.version(key, q.Type)
	if now.Value != q.Version.Value || q.Action == "expire" && now.ExpiresAtMillis != q.Version.ExpiresAtMillis {
		return ErrKeyChanged
	}
	return nil
}
