# HyperKV. `make run` builds and starts a server, `make test` runs the quick tests, `make test-all` all.

GO      ?= go
# poll_opt lets the event loops find a connection without a map look-up.
TAGS    ?= poll_opt
BIN     := bin/hyperkv
PORT    ?= 6379
PROFILE := cmd/hyperkv/workloads.pgo

# The storage backends need cgo, which Go turns on where there is a C compiler.
CGO      = $(filter 1,$(shell $(GO) env CGO_ENABLED))
# The tag lmdb_static is set if liblmdb.a links. Without the tag, the binary looks for the shared library when it starts.
LMDB    ?= $(if $(CGO),$(shell echo 'char *mdb_strerror(int); int main(void) { return !mdb_strerror(0); }' | \
	$$($(GO) env CC) -x c - -o /dev/null $$($(GO) env CGO_LDFLAGS) -l:liblmdb.a -pthread 2>/dev/null && echo lmdb_static))
# The tag rocksdb is set if there is a C++ compiler, and a program that uses the library links. `make build ROCKSDB=` leaves it out.
ROCKSDB ?= $(if $(CGO),$(shell command -v $$($(GO) env CXX | cut -d' ' -f1) >/dev/null && \
	echo 'int main(void) { return rocksdb_options_get_prepopulate_blob_cache(0); }' | \
	$$($(GO) env CC) $$($(GO) env CGO_CFLAGS) -include rocksdb/c.h -x c - -o /dev/null $$($(GO) env CGO_LDFLAGS) \
	-lrocksdb -lstdc++ -lzstd -llz4 -lz -lsnappy 2>/dev/null && echo rocksdb))
# `make build STATIC=yes` links every library into the binary, as the packages do. librocksdb.a needs bzip2 too.
STATIC_TAGS  = $(if $(filter yes,$(STATIC)),netgo osusergo)
STATIC_FLAGS = $(if $(STATIC_TAGS),-ldflags "-linkmode external -extldflags '-static $(if $(ROCKSDB),-lbz2)'")
# With these tags the files of persist/backend are built that are not by default. Some module proxies do not serve
# bmatsuo/lmdb-go, and the default build does not need it. Only a refusal leaves its tag out, an outage does not.
BMATSUO_REFUSED = $(shell $(GO) mod download github.com/bmatsuo/lmdb-go 2>&1 | grep -E ': (403|404|410) ')
# The eval makes it ask once, at the first use.
BMATSUO = $(eval BMATSUO := $(if $(BMATSUO_REFUSED),$(warning NOT TESTED: the tag lmdb_bmatsuo, because the proxy refuses its module),lmdb_bmatsuo))$(BMATSUO)
OTHER_BACKENDS = $(BMATSUO) $(LMDB) $(ROCKSDB)
# These packages and their tests have no second goroutine, so the race detector has nothing to find there.
SERIAL := shard/object shard/crdt shard/ledger persist/snapshot \
	$(addprefix internal/,aof arrows cardinality glob lua/serial lua/stdlib quantity rdb replace slot topology)

# All tests of these packages need processes, namespaces or other programs, so `make test` does not link them.
SYSTEM := $(addprefix internal/systemtest/,chaos cluster migration packaging packaging/container process replication sites) \
	deploy/monitoring examples python
# The tests of whole processes run in PLAIN, but for those of storage. They take longest, so they start early.
SYSTEMTEST = $(filter-out %/storage,$(shell $(GO) list ./internal/systemtest/...))

# The stages of the tests, each as its flags and packages. QUICK is `make test`; `make test-all` adds the others.
QUICK      = $(filter-out $(SYSTEM:%=hyperkv/%),$(shell $(GO) list ./...))
# A package whose tests all run with invariants or with a backend's tag does not run them without.
PLAIN      = ./shard ./engine/embedded $(SYSTEMTEST) $(filter-out hyperkv/shard% hyperkv/engine% hyperkv/internal/systemtest%,$(shell $(GO) list ./...))
RACE       = -race $(filter-out $(SERIAL:%=hyperkv/%) hyperkv/internal/systemtest%,$(shell $(GO) list ./engine/... ./shard/... ./netio/... ./persist/... ./cluster/... ./internal/...))
INVARIANTS = -tags invariants ./shard/... ./engine/...
BACKENDS   = -tags "$(OTHER_BACKENDS)" ./persist/backend/lmdb ./persist/backend/rocksdb
STORAGE    = -tags "$(ROCKSDB)" ./internal/systemtest/storage

.PHONY: run cluster cluster-kill cluster-stop build profile test test-processes test-all test-plain test-others test-race test-invariants test-backends test-storage check lint api bench fuzz docs clean

run: build
	$(BIN) serve --port $(PORT)

# Three nodes on ports 7001 to 7003, in the background. `make cluster-kill NODE=b` kills one, and
# `make cluster` brings it back. `make cluster SENTINEL=yes` also serves clients of Sentinel, on 26379 to 26381.
cluster: build
	@deploy/local-cluster start $(NODE)

cluster-kill cluster-stop:
	@deploy/local-cluster $(@:cluster-%=%) $(NODE)

# The compiler knows from the profile what runs most, which saves a twentieth of the CPU.
build:
	$(GO) build -tags "$(strip $(TAGS) $(STATIC_TAGS) $(LMDB) $(ROCKSDB))" $(STATIC_FLAGS) -pgo=$(PROFILE) -o $(BIN) ./cmd/hyperkv
	@echo "$(BIN) has the storage backends:" memory $(if $(CGO),lmdb) $(ROCKSDB)
	@$(if $(CGO),$(if $(filter lmdb_%,$(TAGS) $(LMDB)),,echo "lmdb needs the library liblmdb0 where the server runs"))

# Packages and Python wheels for Linux in dist/, and the same files without a package: see docs/install.md.
.PHONY: package install uninstall
package:
	@GO="$(GO)" TAGS="$(TAGS)" PROFILE="$(PROFILE)" deploy/package/build

# It builds only if there is no binary, because root often has no Go.
install:
	@[ -e "$(BIN)" ] || $(MAKE) build
	@BIN="$(BIN)" deploy/install

uninstall:
	@deploy/install --remove

# Takes the profile anew; wait for a quiet machine.
profile:
	$(GO) test -trimpath ./cmd/hyperkv/server -tags "$(TAGS)" -run '^$$' -bench Workloads -cpuprofile $(CURDIR)/$(PROFILE) -o $(BIN).test
	rm -f $(BIN).test

# .ci/go-test is `go test`, and then prints the steps that were retried.
TEST = GO="$(GO)" .ci/go-test

# Each package's own tests, in their smaller sizes, and all transcripts, with nothing but Go and a C compiler: see testkit.Slow.
# Tests wait much, so one package more runs than there are cores.
test:
	@HYPERKV_TEST_TIER=quick $(TEST) -short -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) $(QUICK)

# The tests of real processes that .ci/run has: kill -9 in memory and on each backend, more data than memory,
# a failover of three nodes, two sites, three sites with a kill, and a replica of Redis. `make test-all` has them too.
PROCESS_TESTS := durability/TestKilled storage/TestKilledAtAnyMoment storage/TestExternalKilledAtAnyMoment \
	chaos/TestRedisRaft14FailoverKeepsData sites/TestPauseAndResume sites/TestThirtyThousandIncrementsWithAKill \
	replication/TestReplicationChain storage/TestFourTimesTheMemory

# go test passes when a name matches no test, so the names are looked up first.
test-processes:
	@for test in $(PROCESS_TESTS); do grep -qs "^func $${test#*/}(" internal/systemtest/$${test%/*}/*_test.go || \
		{ echo "PROCESS_TESTS names $$test, which does not exist"; exit 1; }; done
	$(TEST) -tags "$(ROCKSDB)" -run "^($$(echo $(notdir $(PROCESS_TESTS)) | tr ' ' '|'))$$" \
		$(addprefix ./internal/systemtest/,$(sort $(dir $(PROCESS_TESTS))))

# Everything: the checks; all tests in full, with processes and other servers; those of the concurrent
# packages under the race detector (with fewer stories and smaller sizes); the structures and schedules
# with their invariants walked; and the backends that need a tag. .ci/install lists the programs that it needs.
test-all: check api test test-plain test-others

test-plain:
	$(TEST) $(PLAIN)

test-others: test-race test-invariants test-backends test-storage

# Left to itself, each process with the race detector sleeps for a second before it ends.
test-race:
	GORACE="atexit_sleep_ms=20 $$GORACE" $(TEST) -short $(RACE)

test-invariants:
	$(TEST) $(INVARIANTS)

test-backends:
	$(TEST) $(BACKENDS)

test-storage:
	$(TEST) $(STORAGE)

check: lint
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then echo "not gofmt-clean:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet ./...
	$(GO) vet -tags invariants $$(grep -rl --include='*.go' '^//go:build.*invariants' . | sed 's,/[^/]*$$,,' | sort -u)
	$(GO) vet -tags "$(OTHER_BACKENDS)" ./persist/backend/...
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 $(GO) build -tags "$(TAGS)" -o /dev/null ./cmd/hyperkv

# staticcheck, ruff, mypy and Biome, of all files but those that are older than these checks.
lint:
	GO="$(GO)" OTHER_BACKENDS="$(OTHER_BACKENDS)" .ci/lint

# Fails if a program that imports the last release would no longer compile.
api:
	GO="$(GO)" .ci/api

# Compares with the peers in REDIS8 and VALKEY9, or else on PATH, and writes the figures down.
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
	rm -rf bin dist
