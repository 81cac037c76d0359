# HyperKV. `make run` builds and starts a server, `make test` runs the quick tests, `make test-all` all.

GO      ?= go
# poll_opt lets the event loops find a connection without a map look-up.
TAGS    ?= poll_opt
BIN     := bin/hyperkv
PORT    ?= 6379
PROFILE := cmd/hyperkv/workloads.pgo

# `make build STATIC=yes` links every library into the binary, as the packages do. librocksdb.a needs bzip2 too.
STATIC_TAGS = $(if $(filter yes,$(STATIC)),netgo osusergo)
static      = $(if $(STATIC_TAGS),-ldflags "-linkmode external -extldflags '-static $(1)'")

# LMDB and ROCKSDB are the build tags of the storage backends, or empty for a backend that cannot be used here: see
# docs/reference/building.md. `make build ROCKSDB=` leaves RocksDB out. Each eval makes its script run once, at the first use.
LMDB    ?= $(eval LMDB := $(or $(filter lmdb_%,$(TAGS)),$(shell GO="$(GO)" deploy/find-backend lmdb $(call static))))$(LMDB)
ROCKSDB ?= $(eval ROCKSDB := $(shell GO="$(GO)" deploy/find-backend rocksdb $(call static,-lbz2)))$(ROCKSDB)
# The binding lmdb_system compiles without a module and without a library, so it stands in where LMDB is left out.
LMDB_TAG = $(or $(LMDB),lmdb_system)

# All bindings of LMDB that can be built here. Some module proxies refuse the two that bundle LMDB.
LMDB_BINDINGS = $(eval LMDB_BINDINGS := $(call bundled,lmdb_powerdns,PowerDNS) $(call bundled,lmdb_bmatsuo,bmatsuo) lmdb_system \
	$(if $(filter /%,$(shell $$($(GO) env CC) -print-file-name=liblmdb.a)),lmdb_static))$(LMDB_BINDINGS)
bundled = $(shell $(GO) mod download github.com/$(2)/lmdb-go && echo $(1) || \
	echo "NOT TESTED: the binding $(1), because its module cannot be downloaded" >&2)

# These packages and their tests have no second goroutine, so the race detector has nothing to find there.
SERIAL := shard/object shard/crdt shard/ledger persist/snapshot \
	$(addprefix internal/,aof arrows cardinality glob lua/serial lua/stdlib quantity rdb replace slot topology vector xxh3)

# All tests of these packages need processes, namespaces or other programs, so `make test` does not link them.
SYSTEM := $(addprefix internal/systemtest/,chaos cluster guest limits migration packaging packaging/container process replication sites) \
	deploy/monitoring examples python
# These take longest, in full and in `make test`, so they start first.
LONG       := $(addprefix hyperkv/internal/systemtest/,storage limits sites cluster chaos packaging)
LONG_QUICK := $(addprefix hyperkv/,internal/systemtest/storage engine/merging)
# These run once for each library of their backend.
BACKENDS := hyperkv/persist/backend/lmdb hyperkv/internal/liblmdb hyperkv/persist/backend/rocksdb
PACKAGES = $(shell $(GO) list -e ./...)
# Tests wait much, so one more runs at a time than there are cores.
JOBS = $$(($$(getconf _NPROCESSORS_ONLN) + 1))

# The packages of the stages. QUICK is `make test`. In `make test-all`, each package runs in full in one of PLAIN, INVARIANTS and BACKENDS.
QUICK      = $(LONG_QUICK) $(filter-out $(LONG_QUICK) $(SYSTEM:%=hyperkv/%) hyperkv/internal/clustertest,$(PACKAGES))
INVARIANTS = $(filter hyperkv/shard% hyperkv/engine%,$(PACKAGES))
PLAIN      = $(LONG) $(filter-out $(LONG) $(BACKENDS) $(INVARIANTS),$(PACKAGES))
RACE       = $(shell .ci/due $(filter-out $(SERIAL:%=hyperkv/%) hyperkv/internal/systemtest%, \
	$(shell $(GO) list -e ./engine/... ./shard/... ./netio/... ./persist/... ./cluster/... ./cmd/... ./internal/...)))

.PHONY: run cluster cluster-kill cluster-stop build profile test test-cluster test-processes test-python test-all test-plain test-race test-invariants test-backends test-arm64 test-fuzz check lint bench bench-disk fuzz docs clean

run: build
	$(BIN) serve --port $(PORT)

# Three nodes on ports 7001 to 7003, in the background. `make cluster-kill NODE=b` kills one, and
# `make cluster` brings it back. `make cluster SENTINEL=yes` also serves clients of Sentinel, on 26379 to 26381.
# `make cluster CROSS_SLOT=yes` lets one command use keys of several slots, as a single Redis does.
cluster: build
	@deploy/local-cluster start $(NODE)

cluster-kill cluster-stop:
	@deploy/local-cluster $(@:cluster-%=%) $(NODE)

# The compiler knows from the profile what runs most, which saves a twentieth of the CPU.
build:
	$(GO) build -tags "$(strip $(TAGS) $(STATIC_TAGS) $(LMDB_TAG) $(ROCKSDB))" $(call static,$(if $(ROCKSDB),-lbz2)) -pgo=$(PROFILE) -o $(BIN) ./cmd/hyperkv
	@echo "$(BIN) has the storage backends:" memory $(if $(LMDB),lmdb) $(ROCKSDB)
	@$(if $(filter lmdb_system,$(LMDB)),echo "lmdb needs the library liblmdb0 where the server runs")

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
	$(GO) test -trimpath ./internal/tools/server -tags "$(TAGS) $(LMDB_TAG)" -run '^$$' -bench Workloads -cpuprofile $(CURDIR)/$(PROFILE) -o $(BIN).test
	rm -f $(BIN).test

# .ci/go-test is `go test`, and then prints the steps that were retried.
# $(call go-test,TAGS) has those tags beside that of LMDB.
go-test = GO="$(GO)" .ci/go-test -tags "$(strip $(LMDB_TAG) $(1))"

# Each package's own tests, in their smaller sizes, and all transcripts, with nothing but Go and a C compiler: see testkit.Slow.
test:
	@export HYPERKV_TEST_TIER=quick; $(call go-test,poll_opt) -short ./netio & \
		$(call go-test) -short -p $(JOBS) $(QUICK); status=$$?; wait $$! && exit $$status
	@$(if $(LMDB),,echo "NOT TESTED: persist/backend/lmdb, internal/liblmdb, and the cases of internal/systemtest/storage that need lmdb")

# Whole clusters in one process, under the race detector. They mostly wait for elections, so more run at once than there are cores.
test-cluster:
	HYPERKV_TEST_TIER=quick $(call go-test) -short -race -parallel 4 ./internal/clustertest

# The tests of real processes that .ci/run has: kill -9 in memory and on each backend, more data than memory,
# a failover and a change of leaders of three nodes, two sites, three sites with a kill, and a replica of Redis. `make test-all` has them too.
PROCESS_TESTS := durability/TestKilled storage/TestKilledAtAnyMoment storage/TestExternalKilledAtAnyMoment \
	chaos/TestRedisRaft14FailoverKeepsData sites/TestPauseAndResume sites/TestThirtyThousandIncrementsWithAKill \
	replication/TestReplicationChain storage/TestFourTimesTheMemory cluster/TestChangeOfLeadersCostsARoomyClusterNothing

# go test passes when a name matches no test, so the names are looked up first.
test-processes:
	@for test in $(PROCESS_TESTS); do grep -qs "^func $${test#*/}(" internal/systemtest/$${test%/*}/*_test.go || \
		{ echo "PROCESS_TESTS names $$test, which does not exist"; exit 1; }; done
	$(call go-test,$(ROCKSDB)) -run "^($$(echo $(notdir $(PROCESS_TESTS)) | tr ' ' '|'))$$" \
		$(addprefix ./internal/systemtest/,$(sort $(dir $(PROCESS_TESTS))))

# The Python package's own tests, against a real server. Those of its processes, programs and manual are in `make test-all`.
test-python:
	$(call go-test) -run '^TestPackage$$/^test_[cls]|^TestOneVersion$$' ./python

# All tests in full, with processes and other servers; the structures and schedules with their invariants walked; each library of a
# backend; the concurrent packages under the race detector, with fewer stories and smaller sizes; and the stories of mended faults.
# .ci/install lists the programs that it needs. `make test-all STAGES="race fuzz"` runs only those stages.
test-all:
	@.ci/stages $(STAGES)

test-plain:
	$(call go-test,$(ROCKSDB)) -timeout 120m -p $(JOBS) -parallel $(JOBS) $(PLAIN)
	$(call go-test,poll_opt) ./netio

# Left to itself, each process with the race detector sleeps for a second before it ends. Whole clusters run by themselves:
# beside another package they stall for longer than their election timeout, and lose leaders that their tests rely on.
test-race:
	GORACE="atexit_sleep_ms=20 $$GORACE" $(call go-test) -short -race $(filter-out %/clustertest,$(RACE))
	$(if $(filter %/clustertest,$(RACE)),$(call go-test) -short -race ./internal/clustertest)
	$(call go-test,poll_opt) -short -race -gcflags=github.com/panjf2000/gnet/...=-d=checkptr=0 ./netio

test-invariants:
	$(call go-test,invariants) -timeout 60m -p $(JOBS) $(INVARIANTS)

# The last run is of a server that loads the system's LMDB.
test-backends:
	failed=0; for binding in $(LMDB_BINDINGS); do \
		echo "the binding $$binding:"; GO="$(GO)" .ci/go-test -tags $$binding $(filter-out %/rocksdb,$(BACKENDS)) || failed=1; \
	done; $(call go-test,$(ROCKSDB)) $(filter %/rocksdb,$(BACKENDS)) && exit $$failed
	GO="$(GO)" .ci/go-test -tags lmdb_system -run '^(TestMissingLibraryLeavesTheDataAlone|TestKilledAtAnyMoment)$$' ./internal/systemtest/storage

# The package, the image and the chart under real systemd, Docker and Kubernetes, in virtual machines. It needs root, and the programs
# that .ci/guest installs. `make test-guest GUEST="-run Docker -keep /var/tmp/guest"` runs one guest, and keeps what was built for it.
.PHONY: test-guest
test-guest:
	$(GO) test -C internal/systemtest/guest -count=1 -parallel 3 -timeout 0 -v -guest $(GUEST)

# The NEON kernels, and the floats that sketches store, in an emulator.
test-arm64:
	GOARCH=arm64 CGO_ENABLED=0 $(GO) test -vet=asmdecl -exec qemu-aarch64 ./internal/vector
	GOARCH=arm64 CGO_ENABLED=0 $(GO) test -short -exec qemu-aarch64 -run 'OnEveryProcessor|TestLog|TestTranscripts' ./engine/internal/commands/sketch

# Each Fuzz function. `.ci/fuzz 2m` looks for longer.
test-fuzz:
	GO="$(GO)" TAGS="$(LMDB_TAG)" .ci/fuzz 30s

check: lint
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then echo "not gofmt-clean:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet -tags $(LMDB_TAG) ./...
	$(GO) vet -tags "$(LMDB_TAG) invariants" $$(grep -rl --include='*.go' '^//go:build.*invariants' . | sed 's,/[^/]*$$,,' | sort -u)
	for binding in $(LMDB_BINDINGS); do $(GO) vet -tags "$$binding $(ROCKSDB)" ./persist/backend/... || exit; done
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 $(GO) build -tags "$(TAGS)" -o /dev/null ./cmd/hyperkv

# staticcheck, ruff, mypy, Biome, shellcheck and actionlint, of all files but those that are older than these checks.
lint:
	GO="$(GO)" LMDB="$(LMDB_TAG)" LMDB_BINDINGS="$(LMDB_BINDINGS)" ROCKSDB="$(ROCKSDB)" .ci/lint

# The last release, built by its own Makefile.
RELEASE_BIN := bin/hyperkv-release
$(RELEASE_BIN): internal/testkit/released.go
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && git archive $$(sed -n 's/^const LastReleaseCommit = "\(.*\)"/\1/p' $<) | tar -xC "$$dir" && \
		GOFLAGS= $(MAKE) -C "$$dir" build BIN="$(abspath $@)"

# Compares only with the last release, on the loads that match LOADS, and writes nothing down.
.PHONY: bench-release
bench-release: build $(RELEASE_BIN)
	$(BIN) bench --sweep --test-time 50ms --no-peers --previous $(RELEASE_BIN) --loads '$(value LOADS)'

# Compares with the last release and the peers in REDIS8 and VALKEY9, or else on PATH, and writes the figures down. It needs a quiet machine for about two hours.
# Both sweeps use one binary: built after the first has written its files, it would report a commit "with changes".
bench: export GOFLAGS += -buildvcs=auto
bench: build $(RELEASE_BIN)
	$(BIN) bench --sweep --test-time 50ms --previous $(RELEASE_BIN) --out bench/RESULTS.md --raw bench/sweep.json
	$(MAKE) --assume-old=build bench-disk

# The same for the storage backends, beside the Kvrocks in KVROCKS or on PATH. It needs about 8 GB of disk.
bench-disk: export GOFLAGS += -buildvcs=auto
bench-disk: build
	$(BIN) bench --sweep --disk --test-time 100ms --out bench/DISK.md --raw bench/disk.json

# Random stories of set-ups, applications and events: see docs/stress.md.
.PHONY: stress
stress: $(if $(STRESS_BINARY),,build)
	cd internal/stress && $(GO) test -tags $(LMDB_TAG) -run '^TestStories$$' -timeout 0 -binary "$(abspath $(or $(STRESS_BINARY),$(BIN)))" $(STRESS)

# Without the profile, the compiler has all packages from the other stages.
.PHONY: test-stress test-stories
test-stress test-stories:
	@$(MAKE) --no-print-directory stress PROFILE=off BIN=$(BIN)-stress STRESS='$(STORIES) $(STRESS)'
test-stress: STORIES = -witnesses -mended -time 0 -shrink 0
test-stories: STORIES = -time 30m

FUZZTIME ?= 10m
# Random commands against redis-server until FUZZTIME is over.
fuzz:
	HYPERKV_FUZZ_TIME=$(FUZZTIME) $(GO) test -tags $(LMDB_TAG) ./internal/difftest -run TestHyperKV -timeout 0 -v

docs: build
	$(BIN) config docs > docs/configuration.md
	$(BIN) docs commands > docs/commands.md
	$(GO) test -tags $(LMDB_TAG) ./cmd/hyperkv -run '^TestCompatibilityPage$$' -count=1 -write
	$(GO) test ./internal/accounts -count=1 -write

# The manual as a searchable site in bin/site. It needs Debian's mkdocs-material.
.PHONY: site
site:
	/usr/bin/python3 deploy/site/build.py bin/site

clean:
	rm -rf bin dist
