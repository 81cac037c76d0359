package comparison

import (
	"context"
	"crypto/sha1"
	"embed"
	"encoding/hex"
	"fmt"
	"strings"
)

// scriptFiles are scripts as applications send them.
//
//go:embed scripts/*.lua
var scriptFiles embed.FS

// queuedJob is what a script of a job queue is given.
const queuedJob = `{"id":1,"opts":{"priority":2,"attempts":1},"data":{"a":1,"b":"x","c":true},"tags":["t1","t2"]}`

// scriptCases run scripts that the server has been given before.
func scriptCases(keys uint64) []commandCase {
	run := func(name, file, arguments string, drawn uint64, setup ...setupStep) commandCase {
		source, err := scriptFiles.ReadFile("scripts/" + file)
		if err != nil {
			panic(err)
		}
		sum := sha1.Sum(source)
		setup = append(setup, setupStep{"SCRIPT LOAD " + quoted(string(source)), 1})
		return commandCase{
			name: "EVALSHA of " + name + ", pipeline 16", command: "EVALSHA " + hex.EncodeToString(sum[:]) + " " + arguments,
			pipeline: 16, drawn: drawn, setup: setup, either: either{cpuMax: 0.8},
		}
	}
	flush := setupStep{"FLUSHALL", 1}
	queue := run("a job queue", "queue_job.lua", fmt.Sprintf("1 queue %s 1700000000 1000", quoted(queuedJob)), 0, flush)
	queue.main = true
	return []commandCase{
		run("a GET", "get.lua", "1 __key__", keys, flush, setupStep{"SET __key__ __data__", int64(keys)}),
		// A hundred requests per second are let through for each of so many users.
		run("a rate limiter", "rate_limiter.lua", "1 rate:__rand_int__ 1000000 100", max(keys/10, 1), flush),
		queue,
	}
}

// quoted makes one word of a template.
func quoted(word string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `"`
}

// compareScripts lets the servers take turns with scripts.
func compareScripts(ctx context.Context, plan Plan, r *Comparison) error {
	var err error
	r.Scripts, err = takeCases(ctx, plan, scriptCases(plan.Keys))
	return err
}
