# The verbs of this project; .ci/run and the workflows call the same ones. "make help" lists them.
.DEFAULT_GOAL := help
.PHONY: bench bench-cluster bench-hour bench-kafka bench-page build ci clean cross fuzz help lint race run test test-cluster test-cluster-long test-long test-oracle

GO        ?= go
FUZZTIME  ?= 30s
ARGS      ?=
TESTFLAGS ?=
BENCH     ?= .
BENCHFLAGS ?=
PACKAGES  ?= ./...
export ONLY ?=
SIDE_BY_SIDE := $(or $(ONLY),SideBySide|Growth|LookUps|Remote|Scans|Security|Latency|ShareGroup)

# Tests and the binary share compiled packages only if they agree on these. "make lint" vets; in the tests that would
# cost nearly as much as compiling them.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -vet=off $(shell $(GO) env GOFLAGS)

# TIDEMARK_SEED selects the cases of random tests, and TIDEMARK_SCALE multiplies their number; see test/harness/trial.
ifdef TIDEMARK_SEED
export RAPID_SEED := $(TIDEMARK_SEED)
endif
FRESH_SEED = $(shell echo $$(( $$(od -An -N3 -tu4 /dev/urandom) + 1 )))

# A package that takes longer than this hangs. Beside other verbs on two cores, the slowest one needs a third of it.
HANG := 1h

PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
STRIPPED  := -ldflags '-s -w'
# Packages with tests that need a real Kafka. The slowest begin first, so that none is left to run alone at the end.
ORACLE    = ./cmd/tidemark ./test/interop/relay ./test/compat/differential \
            $(shell grep -rlE '^//go:build oracle' --include='*_test.go' . | xargs -n1 dirname | sort -u)
# Packages with tests of the ways from other versions of Kafka; see test/harness/versions.
VERSIONED = $(shell grep -rl '"tidemark/test/harness/versions"' --include='*_test.go' . | xargs -n1 dirname | sort -u)
# The race detector finds nothing in the checks of the source and of the released names, and makes them compile it all again.
RACY      = $(filter-out %/test/lint %/test/released,$(shell $(GO) list -tags long $(PACKAGES)))

help: ## list the verbs
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | sort | expand -t 19

run: build ## start a broker: data in ./tidemark-data, clients on 127.0.0.1:9092; ARGS="--set key=value" adds to it
	@bin/tidemark serve $(ARGS)

build: ## build bin/tidemark, static and stripped
	@echo "building bin/tidemark"
	@$(GO) build $(STRIPPED) -o bin/tidemark ./cmd/tidemark

test: ## run the quick tests (needs only Go; the first run compiles for some minutes, later ones take about two)
	$(GO) test -short $(TESTFLAGS) ./...

test-long: ## run those tests at full size, and the load and crash tests (needs only Go); PACKAGES=./test/process/crash selects
	$(GO) test -tags long -timeout $(HANG) $(TESTFLAGS) $(PACKAGES)

race: ## run the quick, load and crash tests with the race detector (needs a C compiler); PACKAGES selects
	CGO_ENABLED=1 $(GO) test -race -short -tags long -timeout $(HANG) $(TESTFLAGS) $(RACY)

# These tests wait for JVMs half of the time, so three packages at once fill two cores.
test-oracle: ## run the tests against real Kafka: needs a JDK 17, Maven and the clients that .ci/install installs
	$(GO) test -tags oracle -count=1 -p 3 -timeout $(HANG) $(TESTFLAGS) $(ORACLE)

.PHONY: test-oracle-long
test-oracle-long: ## run those tests, and the slow ones that only ask Kafka again for a known answer
	$(GO) test -tags oracle,long -count=1 -p 2 -timeout $(HANG) $(TESTFLAGS) $(ORACLE)

.PHONY: test-rescue
test-rescue: ## check log as-of at 240 moments, log undelete on 90 deletions, and every interruption; needs Kafka
	TIDEMARK_SCALE=15 $(GO) test -tags oracle -count=1 -timeout 3h -v $(TESTFLAGS) ./internal/offline/rescue

.PHONY: test-queues
test-queues: ## compare share and streams groups with Kafka in long random histories; needs Kafka
	TIDEMARK_SCALE=200 $(GO) test -count=1 $(TESTFLAGS) -run TestModel ./internal/coordinators/share
	TIDEMARK_SCALE=10 $(GO) test -tags oracle -count=1 -timeout 3h $(TESTFLAGS) \
	  -run 'TestShareGroups$$|TestShareState|TestShareDelivery' ./test/compat/differential
	TIDEMARK_SCALE=17 $(GO) test -tags oracle -count=1 -timeout 1h $(TESTFLAGS) -run TestShareGroupUnderKills ./test/interop/clients
	TIDEMARK_SCALE=20 $(GO) test -tags oracle -count=1 -p 1 -timeout 1h $(TESTFLAGS) \
	  -run TestStreamsGroup ./test/compat/differential ./test/interop/apps

.PHONY: test-consensus
test-consensus: ## simulate 10 000 quorums under faults, and check that planted bugs are caught (7 min; needs only Go)
	TIDEMARK_SCALE=200 $(GO) test -tags long -count=1 -timeout 1h -v $(TESTFLAGS) \
	  -run 'TestSimulation$$|TestPlantedBugs' ./internal/cluster/voter

test-cluster: ## run Tidemark in clusters of Kafka, with crashes and network cuts: needs Linux, a JDK 17 and Maven
	$(GO) test -tags cluster -count=1 -parallel 5 -timeout $(HANG) $(TESTFLAGS) ./test/interop/cluster
	$(GO) test -tags cluster -count=1 -timeout $(HANG) $(TESTFLAGS) ./test/process/reports

test-cluster-long: ## run 200 faults and 20 relays per cluster, with a fresh seed, and print the figures
	TIDEMARK_SEED=$(or $(TIDEMARK_SEED),$(FRESH_SEED)) TIDEMARK_SCALE=50 \
	  $(GO) test -tags cluster,long -count=1 -parallel 3 -timeout 4h -v $(TESTFLAGS) ./test/interop/cluster -full

.PHONY: test-ledger
test-ledger: ## run 200 faults on three combined nodes, with a fresh seed, which it prints (15 min); needs what test-cluster needs
	TIDEMARK_SEED=$(or $(TIDEMARK_SEED),$(FRESH_SEED)) TIDEMARK_SCALE=25 \
	  $(GO) test -tags cluster -count=1 -parallel 2 -timeout 1h -v -run LedgerOfCombinedNodes $(TESTFLAGS) ./test/interop/cluster

.PHONY: test-versions
test-versions: ## run every way from every version of Kafka, and print the table (about an hour; ONLY="3.9.2 4.4.0" selects); needs what test-cluster needs
	@mkdir -p bin && rm -f bin/versions.txt
	TIDEMARK_VERSIONS='$(or $(ONLY),all)' TIDEMARK_VERSIONS_RESULTS=$(CURDIR)/bin/versions.txt \
	  $(GO) test -tags oracle,cluster,long -count=1 -p 1 -parallel 2 -timeout 3h -run '^TestVersions' $(TESTFLAGS) $(VERSIONED); \
	  tested=$$?; TIDEMARK_VERSIONS='$(or $(ONLY),all)' $(GO) run ./test/harness/versions/report bin/versions.txt && exit $$tested

lint: bin/golangci-lint bin/actionlint lint-python lint-npm ## check that go.mod is tidy, and run the pinned linters
	$(GO) mod tidy -diff
	bin/golangci-lint run ./...
	cd test/interop/clients/go && $(GO) mod tidy -diff && ../../../../bin/golangci-lint run ./...
	cd tools/dist && $(GO) mod tidy -diff && ../../bin/golangci-lint run ./...
	cd tools && ../bin/golangci-lint run ./...
	bin/actionlint .github/workflows/*.yml

.PHONY: vulncheck
vulncheck: bin/govulncheck ## look for known vulnerabilities in the code that is called; needs the internet
	bin/govulncheck ./...

bin/golangci-lint: tools/go.mod tools/go.sum
	cd tools && $(GO) build -o ../bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint

bin/actionlint: tools/ci/go.mod tools/ci/go.sum
	cd tools/ci && $(GO) build -o ../../$@ github.com/rhysd/actionlint/cmd/actionlint

bin/govulncheck: tools/ci/go.mod tools/ci/go.sum
	cd tools/ci && $(GO) build -o ../../$@ golang.org/x/vuln/cmd/govulncheck

cross: ## vet the code and tests for darwin, and build for every platform
	GOOS=darwin GOARCH=arm64 $(GO) vet -tags long ./...
	@for p in $(PLATFORMS); do \
	  echo "bin/tidemark-$${p%/*}-$${p#*/}"; \
	  GOOS=$${p%/*} GOARCH=$${p#*/} \
	    $(GO) build $(STRIPPED) -o bin/tidemark-$${p%/*}-$${p#*/} ./cmd/tidemark || exit 1; \
	done

fuzz: ## run every fuzz target for FUZZTIME (30s), two at a time
	tools/fuzz $(FUZZTIME)

bench: ## run the benchmarks; BENCH=regexp selects
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem ./...

bench-kafka: ## print the figures of Kafka and Tidemark side by side (35 min; ONLY=LookUps selects tables, BENCHFLAGS=-h lists all flags)
	$(GO) test -tags oracle -c -o bin/bench-kafka ./test/bench
	cd test/bench && $(CURDIR)/bin/bench-kafka -test.run '^$$' -test.bench '$(SIDE_BY_SIDE)' -test.benchtime 1x $(PAGE) $(BENCHFLAGS)

bench-cluster: ## print those of three nodes of each kind (12 min; ONLY=Failover or Speed; SPEEDFLAGS="-speed-kafka none" selects)
	$(GO) test -tags cluster -run '^$$' -bench '$(or $(ONLY),Speed|Failover)' -benchtime 1x -timeout 30m ./test/interop/cluster $(SPEEDFLAGS)

bench-page: ## run both, and write all figures of doc/reference/benchmarks.md (50 min; ONLY=LookUps or Failover writes those tables alone)
ifeq ($(filter Speed Failover,$(ONLY)),)
	$(MAKE) bench-kafka PAGE='-out $(CURDIR)'
endif
ifeq ($(filter-out Speed Failover,$(ONLY)),)
	$(MAKE) bench-cluster SPEEDFLAGS='-speed-page $(CURDIR)/doc/reference/benchmarks.md'
endif

bench-hour: ## print Tidemark's latencies over an hour at 100 000 records/s (BENCHFLAGS="-length 2m")
	$(MAKE) bench-kafka ONLY=Hour

include packaging/packaging.mk

ci: ## run everything that CI runs
	.ci/run

clean: ## remove what was built
	rm -rf bin dist
