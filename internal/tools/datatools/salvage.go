package datatools

import (
	"context"
	"fmt"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/internal/quantity"
)

// salvage handles a log that needs damaged values of the backend, of which a trial has found the loss. It updates the expected start.
func (c *checker) salvage(start *expectedStart, loss engine.Loss) {
	if !c.repair {
		c.sayLoss(loss, "--repair would give up")
		start.err = fmt.Errorf("the log needs values that cannot be read: --repair would give up %s, and keep the others",
			quantity.Of(uint64(len(loss.Lost)), "key"))
		return
	}
	c.sayLoss(loss, "giving up") // first, so that no key goes unnamed if the repair is interrupted
	start.err = c.withEngine(start.settings, func(d *durable.Data) error {
		_, err := d.Salvage(context.Background())
		return err
	})
	if start.err != nil {
		start.err = fmt.Errorf("the log needs values that cannot be read, and their keys could not be given up: %w", start.err)
		return
	}
	c.say("the log needed values that cannot be read: gave up %s, skipped %s, and stored all else in a new checkpoint",
		quantity.Of(uint64(len(loss.Lost)), "key"), quantity.Of(loss.Skipped, "write"))
	c.rewritten, c.unreadable = true, 0
	c.readBackend()
	*start = c.expectStart()
}

func (c *checker) sayLoss(loss engine.Loss, act string) {
	for _, k := range loss.Lost {
		c.say("%s the key %q of database %d", act, k.Name, k.Database)
	}
	for _, k := range loss.Incomplete {
		c.say("the key %q of database %d stays, but may lack writes that it shares with an unreadable key", k.Name, k.Database)
	}
}

// reportUnreadable says what is left to do about the damaged values of the backend.
func (c *checker) reportUnreadable(start expectedStart) {
	if c.unreadable == 0 {
		return
	}
	values := quantity.Of(uint64(c.unreadable), "value")
	if c.unrepaired++; start.err != nil {
		c.say("%s of the backend cannot be read", values)
	} else {
		c.say("%s cannot be read, which --repair does not mend: delete or set those keys, or restore a backup", values)
	}
}
