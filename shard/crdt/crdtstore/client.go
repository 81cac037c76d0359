package crdtstore

import (
	"context"
	"fmt"

	"hyperkv/resp"
)

// A Client sends one command to one site. Do returns an error reply as an error, and any other reply as go-redis does: a
// string or []byte, an int64, an []any, or a map[any]any. A Client needs no session, so it may use a connection pool.
type Client interface {
	Do(ctx context.Context, args ...any) (any, error)
}

// ClientFunc makes a function a Client.
type ClientFunc func(ctx context.Context, args ...any) (any, error)

// Do implements Client.
func (f ClientFunc) Do(ctx context.Context, args ...any) (any, error) { return f(ctx, args...) }

// Embedded is the Client of a store of package embedded, given the store's method Do.
func Embedded(do func(args ...string) (resp.Value, error)) Client {
	return ClientFunc(func(ctx context.Context, args ...any) (any, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		words := make([]string, len(args))
		for i, arg := range args {
			words[i] = fmt.Sprint(arg)
		}
		reply, err := do(words...)
		if err == nil {
			err = reply.Err()
		}
		return plain(reply), err
	})
}

func plain(v resp.Value) any {
	switch v.Kind {
	case resp.KindInt:
		return v.Int
	case resp.KindArray, resp.KindMap:
		elements := make([]any, len(v.Elems))
		for i, element := range v.Elems {
			elements[i] = plain(element)
		}
		return elements
	}
	return v.Text()
}

func text(reply any) (string, error) {
	switch reply := reply.(type) {
	case string:
		return reply, nil
	case []byte:
		return string(reply), nil
	}
	return "", fmt.Errorf("the client has returned a %T in place of a string", reply)
}

// hash converts a reply of HGETALL, in RESP2 or RESP3.
func hash(reply any) (map[string]string, error) {
	var flat []any
	switch reply := reply.(type) {
	case map[string]string:
		return reply, nil
	case []any:
		flat = reply
	case map[any]any:
		for name, content := range reply {
			flat = append(flat, name, content)
		}
	default:
		return nil, fmt.Errorf("the client has returned a %T in place of a hash", reply)
	}
	fields := map[string]string{}
	for ; len(flat) >= 2; flat = flat[2:] {
		name, err := text(flat[0])
		if err != nil {
			return nil, err
		}
		if fields[name], err = text(flat[1]); err != nil {
			return nil, err
		}
	}
	return fields, nil
}
