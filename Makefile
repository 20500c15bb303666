# "make help" lists the targets. Those for tests are in test/test.mk, and those for releases in packaging/packaging.mk.
.DEFAULT_GOAL := help
.PHONY: bench bench-cluster bench-hour bench-kafka bench-page bench-wide build ci clean cross help lint run

GO        ?= go
ARGS      ?=
BENCH     ?= .
BENCHFLAGS ?=
export ONLY ?=
SIDE_BY_SIDE := $(or $(ONLY),Backup|Defaults|Headline|Growth|LookUps|Patterns|Production|Remote|Replay|Scans|Search|Security|ShareGroup)

# The linker drops the debug information of the binary and of tests, so the compiler need not generate it. A larger
# initial heap, in MiB, saves most of the compiler's garbage collections; other Go versions may lack that flag.
# tools/dist/compile.go has the same flags.
COMPILER_HEAP := -d=gcstart=256
GCFLAGS := -dwarf=false $(shell $(GO) tool compile $(COMPILER_HEAP) -V >/dev/null 2>&1 && echo $(COMPILER_HEAP))

# Tests and the binary share compiled packages only if they agree on these. "make lint" runs vet; in tests it would
# cost nearly as much as compiling them.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -vet=off '-gcflags=all=$(GCFLAGS)' $(shell $(GO) env GOFLAGS)

PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
STRIPPED  := -ldflags '-s -w'

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | sort | expand -t 19

run: build ## start a broker: data in ./tidemark-data, clients on 127.0.0.1:9092; ARGS="--set key=value" adds flags
	@bin/tidemark serve $(ARGS)

build: ## build bin/tidemark, static and stripped
	@echo "building bin/tidemark$(if $(wildcard bin/tidemark),, (the first build takes a few minutes))"
	@$(GO) build $(STRIPPED) -o bin/tidemark ./cmd/tidemark

# The tag synclocks selects the normal mutexes, so that the linter reuses the packages that the unit tests compile.
lint: bin/golangci-lint bin/actionlint lint-python lint-npm lint-java ## check that go.mod is tidy, and run the pinned linters
	$(GO) mod tidy -diff
	bin/golangci-lint run --build-tags synclocks ./...
	bin/golangci-lint run ./internal/base/locks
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

bench: ## run the benchmarks; BENCH=regexp filters them
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem ./...

bench-kafka: ## benchmark Kafka and Tidemark side by side (65 min; ONLY=LookUps selects tables, BENCHFLAGS=-h lists all flags)
	$(GO) test -tags oracle -c -o bin/bench-kafka ./test/bench
	cd test/bench && $(CURDIR)/bin/bench-kafka -test.run '^$$' -test.bench '$(SIDE_BY_SIDE)' -test.benchtime 1x $(PAGE) $(BENCHFLAGS)

bench-cluster: ## benchmark failover and idle partitions in Kafka and Tidemark (12 min; ONLY=Failover or Speed; SPEEDFLAGS="-speed-kafka none" selects)
	$(GO) test -tags oracle -run '^$$' -bench '$(or $(ONLY),Speed|Failover)' -benchtime 1x -timeout 30m ./test/interop/cluster $(SPEEDFLAGS)

# Each name runs in a process of its own, so that the page is the same whether the names run together or one by one.
TABLES := Headline Defaults Patterns Growth LookUps Security ShareGroup Slow Production Failover Overload Speed Remote \
  Replay Search Scans Backup Restore
.PHONY: $(addprefix page-,$(TABLES))

bench-page: ## measure all tables of the benchmark page, and update it and the README (2.5 hours; ONLY='Production Failover' selects)
	@$(call one_of,ONLY,$(TABLES))$(MAKE) --no-print-directory --keep-going -j1 $(addprefix page-,$(or $(ONLY),$(TABLES)))

# These measure CPU time and memory, which the disk must not affect.
page-Growth page-Security page-ShareGroup page-Speed: export TMPDIR := /dev/shm

$(addprefix page-,$(filter-out Failover Overload Speed,$(TABLES))): page-%:
	$(MAKE) bench-kafka ONLY=$* PAGE='-out $(CURDIR)'

# The second command copies the failover time into the README.
page-Failover page-Speed: page-%:
	$(MAKE) bench-cluster ONLY=$* SPEEDFLAGS=-speed-page
	$(GO) test -tags oracle ./test/bench -run 'TestPage$$' -rewrite

page-Overload:
	$(MAKE) part-overload TESTFLAGS=-overload-page

# The tables hold CPU time and memory, which the disk must not affect.
bench-wide: export TMPDIR := /dev/shm
bench-wide: ## time every feature on a small and a large input (ONLY=Tools or Requests; BENCHFLAGS="-alone -cases REGEXP")
	$(MAKE) bench-kafka SIDE_BY_SIDE='^BenchmarkWide($(ONLY))'

bench-hour: ## print Tidemark's latencies over an hour at 100 000 records/s (BENCHFLAGS="-length 2m")
	$(MAKE) bench-kafka ONLY=Hour

include packaging/packaging.mk test/test.mk

ci: ## run everything that CI runs
	.ci/run

clean: ## remove the build output
	rm -rf bin dist
