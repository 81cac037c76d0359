// A leaderboard on a sorted set, which keeps the best score of each player.

package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// submit leaves the comparing to the server, so that two games which end together cannot lose the better score.
func submit(ctx context.Context, db *redis.Client, player string, score float64) error {
	return db.ZAddGT(ctx, "board", redis.Z{Member: player, Score: score}).Err()
}

// showRanks prints the ranks from first to last. The best has rank 0.
func showRanks(ctx context.Context, db *redis.Client, title string, first, last int64) error {
	players, err := db.ZRevRangeWithScores(ctx, "board", first, last).Result()
	fmt.Println(title)
	for i, p := range players {
		fmt.Printf("%d. %s %.0f\n", first+int64(i)+1, p.Member, p.Score)
	}
	return err
}

func leaderboard(ctx context.Context, db *redis.Client) error {
	for _, game := range []struct {
		player string
		score  float64
	}{{"alice", 310}, {"bob", 250}, {"carol", 480}, {"dave", 120}, {"erin", 200}, {"frank", 90}, {"bob", 520}, {"carol", 60}} {
		if err := submit(ctx, db, game.player, game.score); err != nil {
			return err
		}
	}
	if err := showRanks(ctx, db, "the best three", 0, 2); err != nil {
		return err
	}
	rank, err := db.ZRevRank(ctx, "board", "dave").Result()
	if err != nil {
		return err
	}
	return showRanks(ctx, db, "around dave", max(rank-1, 0), rank+1)
}
