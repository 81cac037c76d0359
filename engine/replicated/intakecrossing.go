package replicated

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"hyperkv/engine"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A primary runs RENAME, LMOVE or SUNIONSTORE over any keys, and no leader here may have them all.

func placesOf(c *engine.Command, change effect.Effect, keys []int) (places []place) {
	args := change.Args
	for _, at := range keys {
		places = append(places, place{change.Database, string(args[at])})
	}
	for i := 3; c.Name == "COPY" && i+1 < len(args); i++ {
		if resp.WordIs(args[i], "DB") {
			places[1].database, _ = strconv.Atoi(string(args[i+1]))
		}
	}
	return places
}

// cross runs a command over several groups on copies of its keys, and adds those that it has changed.
func (in *Intake) cross(ctx context.Context, change effect.Effect, places []place) error {
	copies, err := in.fetch(ctx, places)
	if err == nil && in.scratch == nil {
		in.scratch, _, err = in.d.newScratch()
	}
	if err != nil {
		return err
	}
	applier, before := in.scratch.NewApplier(), map[place][]byte{}
	in.scratch.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		defer c.FlushAll(false)
		after := func(changes []effect.Effect, visit func(place, []byte)) error {
			if err := applier.Repeat(c, changes); err != nil {
				return unfit{err}
			}
			return timeless(c, func(c *shard.Call) error {
				for _, at := range places {
					visit(at, appendKey(nil, c, at))
				}
				return nil
			})
		}
		if err = after(copies, func(at place, encoded []byte) { before[at] = encoded }); err != nil {
			return
		}
		err = after([]effect.Effect{change}, func(at place, encoded []byte) {
			if group := in.groupOf([]byte(at.key)); !slices.Equal(encoded, before[at]) {
				in.parcels[group] = append(in.parcels[group], encoded...)
			}
		})
	})
	return err
}

// fetch returns the effects that make keys what they are in the cluster.
func (in *Intake) fetch(ctx context.Context, places []place) ([]effect.Effect, error) {
	for _, at := range places {
		if err := in.admits(at.database, []byte(at.key)); err != nil {
			return nil, unfit{err}
		}
	}
	if err := in.Deliver(ctx); err != nil {
		return nil, err
	}
	for _, at := range places {
		in.add(in.groupOf([]byte(at.key)), at.database, []byte(at.key))
	}
	answers, err := in.send(ctx, deedRead)
	if err != nil {
		return nil, err
	}
	copies, err := decodeBatch(new(effect.Decoder), slices.Concat(answers...))
	if err == nil && len(copies) != len(places) {
		err = unfit{fmt.Errorf("its keys are in several shards, and those of one have more than %d MiB: that needs cluster_allow_cross_slot", readBytesMax>>20)}
	}
	return copies, err
}
