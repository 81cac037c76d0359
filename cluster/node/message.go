package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/topology"
)

// What is not for Raft, whose requests begin with a version above 0, is a message:
//
//	0 │ kind '\n' │ a random number 8 │ offset 8 │ size 8 │ bytes
//
// A kind keeps its meaning; what is new gets a new one.
const (
	messageHeaderBytes = 24
	// partBytes is how much of a message travels at a time, and bulkBytes from which size on heartbeats pass it.
	partBytes = 1 << 20
	bulkBytes = 16 << 10
	// partPatience is for how long the beginning of a message is kept while no more of it comes.
	partPatience = 30 * time.Second
)

var errMalformed = errors.New("a message of another node is malformed")

// A Handler answers messages of one kind, with at most some megabytes. Many run at once.
type Handler func(ctx context.Context, from string, message []byte) (answer []byte, err error)

type messages struct {
	handlers map[string]Handler // immutable once the node has started
	partial  sync.Map           // *partial by number
}

type partial struct {
	bytes  []byte
	expiry *time.Timer
}

// Handle says who answers a kind of messages. It is called before Start.
func (n *Node) Handle(kind string, h Handler) { n.messages.handlers[kind] = h }

// Call sends a message of any length to a node, which may be this one. After an error it may still be handled.
func (n *Node) Call(ctx context.Context, to, kind string, message []byte) (answer []byte, err error) {
	if to == n.id {
		return n.messages.handlers[kind](ctx, to, message)
	}
	number, bulk, offset := rand.Uint64(), len(message) >= bulkBytes, 0
	for ; offset+partBytes < len(message); offset += partBytes {
		if _, err := (checkedNetwork{n}).Call(ctx, to, bulk, encodePart(kind, number, message, offset)); err != nil {
			return nil, err
		}
	}
	// Outside the loop, so that a long message can be collected while its answer is awaited.
	return checkedNetwork{n}.Call(ctx, to, bulk, encodePart(kind, number, message, offset))
}

func encodePart(kind string, number uint64, message []byte, offset int) []byte {
	p := []byte("\x00" + kind + "\n")
	for _, word := range []uint64{number, uint64(offset), uint64(len(message))} {
		p = binary.LittleEndian.AppendUint64(p, word)
	}
	return append(p, message[offset:min(offset+partBytes, len(message))]...)
}

// handle is peer.Options.Handle.
func (n *Node) handle(ctx context.Context, from string, request []byte) ([]byte, error) {
	if !n.admits(from, request) {
		return nil, errNoMember
	}
	if err := n.checkPeer(from, request); err != nil {
		return nil, err
	}
	if len(request) == 0 || request[0] != 0 {
		return n.groups.Handle(ctx, from, request)
	}
	kind, part, _ := bytes.Cut(request[1:], []byte("\n"))
	h := n.messages.handlers[string(kind)]
	if h == nil {
		return nil, fmt.Errorf("node %s knows no message %.32q", topology.Name(n.id), kind)
	}
	message, whole, err := n.messages.assemble(part)
	if !whole {
		return nil, err
	}
	return h(ctx, from, message)
}

func (m *messages) assemble(part []byte) (message []byte, whole bool, err error) {
	if len(part) < messageHeaderBytes {
		return nil, false, errMalformed
	}
	word := binary.LittleEndian.Uint64
	number, offset, size, message := word(part), word(part[8:]), word(part[16:]), part[messageHeaderBytes:]
	if offset > 0 {
		before, there := m.partial.LoadAndDelete(number)
		if !there || !before.(*partial).expiry.Stop() || uint64(len(before.(*partial).bytes)) != offset {
			return nil, false, errMalformed
		}
		message = append(longcopy.GrowToward(before.(*partial).bytes, len(message), int(size)), message...)
	}
	if whole = uint64(len(message)) >= size; !whole {
		m.partial.Store(number, &partial{message, time.AfterFunc(partPatience, func() { m.partial.Delete(number) })})
	}
	return message, whole, nil
}

// Answer is Handle for questions and answers in JSON.
func Answer[Q, A any](n *Node, kind string, answer func(ctx context.Context, question Q) (A, error)) {
	n.Handle(kind, func(ctx context.Context, _ string, message []byte) ([]byte, error) {
		var question Q
		if err := json.Unmarshal(message, &question); err != nil {
			return nil, errMalformed
		}
		a, err := answer(ctx, question)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	})
}

// Ask is Call for these.
func Ask[A any](ctx context.Context, n *Node, to, kind string, question any) (answer A, err error) {
	text, err := json.Marshal(question)
	if err == nil {
		text, err = n.Call(ctx, to, kind, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	return answer, err
}
