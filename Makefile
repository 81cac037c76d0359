# HyperKV. `make run` builds and starts a server, `make test` runs all tests.

GO      ?= go
# poll_opt lets the event loops find a connection without a map look-up.
TAGS    ?= poll_opt
BIN     := bin/hyperkv
PORT    ?= 6379
PROFILE := cmd/hyperkv/workloads.pgo

.PHONY: run cluster cluster-kill cluster-stop build profile test check lint bench fuzz docs clean

run: build
	$(BIN) serve --port $(PORT)

# Three nodes on ports 7001 to 7003, in the background. `make cluster-kill NODE=b` kills one, and
# `make cluster` brings it back.
cluster: build
	@deploy/local-cluster start $(NODE)

cluster-kill cluster-stop:
	@deploy/local-cluster $(@:cluster-%=%) $(NODE)

# The compiler knows from the profile what runs most, which saves a twentieth of the CPU.
build:
	$(GO) build -tags "$(TAGS)" -pgo=$(PROFILE) -o $(BIN) ./cmd/hyperkv

# Takes the profile anew; wait for a quiet machine.
profile:
	$(GO) test -trimpath ./cmd/hyperkv/server -tags "$(TAGS)" -run '^$$' -bench Workloads -cpuprofile $(CURDIR)/$(PROFILE) -o $(BIN).test
	rm -f $(BIN).test

# Everything: the tests of all packages, those of the concurrent ones under the
# race detector (random stories, which one goroutine tells, are fewer there), and
# the structures and schedules with their invariants walked.
# check has run vet, which each of them would do again.
test: check
	$(GO) test -vet=off ./...
	$(GO) test -vet=off -race -short ./engine/... ./shard/... ./netio/... ./persist/... ./cluster/... ./internal/...
	$(GO) test -vet=off -tags invariants ./shard/... ./engine/...

check: lint
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then echo "not gofmt-clean:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet ./...
	$(GO) vet -tags invariants ./...

# staticcheck, of all files but those that are older than this check.
lint:
	GO="$(GO)" .ci/lint

# Compares with every peer on PATH and writes the figures down.
bench: build
	$(BIN) bench --compare --out bench/RESULTS.md --raw bench/results.json --html bench/report.html

FUZZTIME ?= 10m
# Random commands against redis-server until FUZZTIME is over.
fuzz:
	HYPERKV_FUZZ_TIME=$(FUZZTIME) $(GO) test ./internal/difftest -run TestHyperKV -timeout 0 -v

docs: build
	$(BIN) config docs > docs/configuration.md
	$(BIN) docs commands > docs/commands.md
	$(GO) test ./cmd/hyperkv -run '^TestCompatibilityPage$$' -count=1 -write

clean:
	rm -rf bin
