package bulkdel

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A localTarget runs a job on a single server, through a client that CLIENT LIST shows under the name bulkdel:ID.
type localTarget struct {
	engine *engine.Engine
	client *engine.Client
}

func openLocal(j *job) (target, error) {
	client, err := j.engine.NewClientAs(j.account, j.database, "bulkdel:"+j.id)
	if err != nil {
		return nil, err
	}
	return &localTarget{j.engine, client}, nil
}

func (t *localTarget) shards() int                           { return len(t.engine.Shards.Shards) }
func (t *localTarget) groupStart(uint64) uint64              { return 0 }
func (t *localTarget) endPass(context.Context) (bool, error) { return false, nil }
func (t *localTarget) close()                                { _ = t.client.Close() }

func (t *localTarget) scan(ctx context.Context, _ uint64, command [][]byte) (resp.Value, error) {
	return t.do(ctx, command)
}

func (t *localTarget) unlink(ctx context.Context, keys [][]byte, together bool) (deleted int64, err error) {
	perCommand := 1
	if together {
		perCommand = len(keys)
	}
	for some := range slices.Chunk(keys, perCommand) {
		reply, failed := t.do(ctx, unlinkCommand(some...))
		if err = cmp.Or(failed, replyError(reply)); err != nil {
			break
		}
		deleted += reply.Int
	}
	if d := t.engine.Durability(); deleted > 0 && d != nil && d.Commit != nil {
		if err := d.Commit(); err != nil {
			return 0, err
		}
	}
	return deleted, err
}

// do runs a command, at the pace of a limit on commands per second if the user or the database has one. Only the refused
// command is repeated: a slice that began again could spend the whole limit on SCAN, for ever.
func (t *localTarget) do(ctx context.Context, command [][]byte) (resp.Value, error) {
	for {
		reply, err := t.doOnce(ctx, command)
		if refusal := reply.Err(); refusal == nil || shard.ErrorPrefix(refusal) != "RATELIMIT" {
			return reply, err
		}
		if err := sleep(ctx, pollEvery); err != nil {
			return resp.Value{}, err
		}
	}
}

// doOnce closes the client if ctx ends before the reply is there.
func (t *localTarget) doOnce(ctx context.Context, command [][]byte) (resp.Value, error) {
	closed := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		t.close()
		close(closed)
	})
	reply, err := t.client.DoBytes(command...)
	if !cancel() {
		<-closed
	}
	if errors.Is(err, engine.ErrClosed) {
		err = errKilled
	}
	return reply, err
}
