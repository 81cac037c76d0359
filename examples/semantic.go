// A semantic cache: a question gets the stored answer to a similar one, which saves a call of a language model.
// Each model has its own answers, and answers expire.

package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	dimensions = 256
	// distanceMax is the cosine distance up to which two questions count as the same. Tune it for your embedding model.
	distanceMax = 0.25
)

// embed is a stand-in for an embedding model. It counts hashed trigrams, so it knows spelling and no meaning.
func embed(text string) (vector []byte) {
	var counts [dimensions]float32
	padded := []byte(" " + strings.ToLower(text) + " ")
	for i := range len(padded) - 2 {
		counts[crc32.ChecksumIEEE(padded[i:i+3])%dimensions]++
	}
	for _, count := range counts {
		vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(count))
	}
	return vector
}

type semanticCache struct{ db *redis.Client }

func (c semanticCache) createIndex(ctx context.Context) error {
	return c.db.Do(ctx, "FT.CREATE", "answers", "ON", "HASH", "PREFIX", 1, "answer:", "SCHEMA", "model", "TAG",
		"embedding", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", dimensions, "DISTANCE_METRIC", "COSINE").Err()
}

// store uses a transaction, so that no answer is left without a TTL. An answer that expires leaves the index too.
func (c semanticCache) store(ctx context.Context, model, question, answer string, ttl time.Duration) error {
	key := fmt.Sprintf("answer:%s:%x", model, sha256.Sum256([]byte(question)))
	_, err := c.db.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.HSet(ctx, key, "model", model, "answer", answer, "embedding", embed(question))
		tx.PExpire(ctx, key, ttl)
		return nil
	})
	return err
}

// find returns the answer to the nearest question, or an empty one if no question is near enough. Parameters need no escaping.
func (c semanticCache) find(ctx context.Context, model, question string) (answer string, distance float64, err error) {
	found, err := c.db.FTSearchWithArgs(ctx, "answers", "(@model:{$model})=>[KNN 1 @embedding $question AS distance]", &redis.FTSearchOptions{
		Params:         map[string]any{"model": model, "question": embed(question)},
		Return:         []redis.FTSearchReturn{{FieldName: "answer"}, {FieldName: "distance"}},
		DialectVersion: 2,
	}).Result()
	if err != nil || len(found.Docs) == 0 {
		return "", 0, err
	}
	nearest := found.Docs[0].Fields
	if distance, err = strconv.ParseFloat(nearest["distance"], 64); err != nil || distance > distanceMax {
		return "", 0, err
	}
	return nearest["answer"], distance, nil
}

func semantic(ctx context.Context, db *redis.Client) error {
	c := semanticCache{db}
	ask := func(model, question string) error {
		answer, distance, err := c.find(ctx, model, question)
		if answer == "" {
			fmt.Printf("%s, %s -> miss\n", model, question)
		} else {
			fmt.Printf("%s, %s -> %s (distance %.2f)\n", model, question, answer, distance)
		}
		return err
	}
	const brief = 50 * time.Millisecond
	err := errors.Join(
		c.createIndex(ctx),
		c.store(ctx, "small-1", "What is the capital of France?", "Paris", time.Hour),
		c.store(ctx, "small-1", "How do I reset my password?", "Under Settings, Account", time.Hour),
		c.store(ctx, "small-1", "Is it raining right now?", "Yes", brief))
	if err != nil {
		return err
	}
	err = errors.Join(
		ask("small-1", "what's the capital of France"),
		ask("small-1", "How can I reset my password?"),
		ask("small-1", "How do I delete my account?"),
		ask("large-2", "What is the capital of France?"))
	time.Sleep(2 * brief)
	fmt.Println("the answer about the rain has expired")
	return errors.Join(err, ask("small-1", "Is it raining right now?"))
}
