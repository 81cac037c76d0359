package comparison

import (
	"context"
	"fmt"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
)

const (
	// deliveryRate is how many messages per second have to arrive within deliveryMax.
	deliveryRate = 50_000
	deliveryMax  = 2_000.0
)

// channel is what messages are published to. Each of its beginnings is a pattern.
const channel = "news:0123456789"

// messageCases publish to those who listen. Each of them has a connection of its own.
func messageCases() []commandCase {
	subscribers := func(n int) (commands [][]string) {
		for range n {
			commands = append(commands, []string{"SUBSCRIBE", channel})
		}
		return commands
	}
	var patterns [][]string
	for i := range 10 {
		patterns = append(patterns, []string{"PSUBSCRIBE", channel[:len("news:")+i] + "*"})
	}
	publish := func(audience [][]string, whom string) commandCase {
		return commandCase{name: "PUBLISH to " + whom + ", pipeline 16", command: "PUBLISH " + channel + " " + generator.NumberedMessage, pipeline: 16,
			audience: audience, either: either{cpuMax: 0.7}}
	}
	delivery := publish(subscribers(1), "")
	delivery.name = fmt.Sprintf("%s messages/s to 1 subscriber", numfmt.Thousands(deliveryRate))
	delivery.rate, delivery.p99Max, delivery.either = deliveryRate, deliveryMax, either{}
	single := publish(subscribers(1), "1 subscriber")
	single.cpuMax, single.main = 0.8, true
	return []commandCase{
		single,
		publish(subscribers(50), "50 subscribers"),
		publish(patterns, "10 patterns"),
		delivery,
	}
}

// compareMessages lets the servers take turns with messages, and weighs those who wait for some.
func compareMessages(ctx context.Context, plan Plan, r *Comparison) error {
	var err error
	if r.Messages, err = takeCases(ctx, plan.withIOThreads(), messageCases()); err != nil {
		return err
	}
	return compareConnections(ctx, plan, r, plan.servers(), subscribedConnections)
}
