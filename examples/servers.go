package main

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/config"
	"hyperkv/internal/freeport"
	"hyperkv/internal/tools/server"
)

// withServer runs use with a new server, which has a free port and a temporary folder. Your program needs
// only the line with redis.NewClient.
func withServer(ctx context.Context, settings map[string]string, use func(*redis.Client) error) (err error) {
	dir, err := os.MkdirTemp("", "hyperkv-example-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	port, err := freePort()
	if err != nil {
		return err
	}
	all := map[string]string{"port": port, "metrics_port": "0", "data_dir": dir}
	maps.Copy(all, settings)
	cfg, err := config.FromMap(all)
	if err != nil {
		return err
	}
	s, err := server.Start(ctx, cfg, config.NewParams(cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer func() {
		limit, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		err = errors.Join(err, s.Shutdown(limit))
	}()
	if err := <-s.Loaded(); err != nil {
		return err
	}
	db := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, ReadTimeout: 30 * time.Second})
	defer db.Close()
	return use(db)
}

func freePort() (string, error) {
	port, err := freeport.Reserve()
	return strconv.Itoa(port), err
}

// until waits for something that happens in the background.
func until(ctx context.Context, happened func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if yes, err := happened(); yes || err != nil {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}
