# The targets for tests. The Makefile includes this file, and doc/internals/testing.md describes the suites.
.PHONY: record test test-full test-results

SUITE     ?= quick
PART      ?= $(PARTS)
TESTFLAGS ?=
FUZZTIME  ?= 30s
SOAKTIME  ?= 1h
CLASS     := .
STAGE     := .
CLUSTER   := Kafka|Tidemark|mixed
RUN       := overlay mac tmpfs

SUITES := quick unit sim compat process smoke race
VERSION_PARTS := versions-early versions-3 versions-4
PARTS  := live newest interop clusters faults hangs day overload soak power $(VERSION_PARTS) packages guest builds \
  fuzz seeds overlaps models histories upstream mutants race portable scale
.PHONY: $(addprefix suite-,$(SUITES)) $(addprefix part-,$(PARTS))

# TIDEMARK_SEED selects the cases of random tests, and TIDEMARK_SCALE multiplies their number; see test/harness/trial.
ifdef TIDEMARK_SEED
export RAPID_SEED := $(TIDEMARK_SEED)
endif

# The timeout only ends a package that hangs. Many tests wait part of the time, so one more package runs than there are
# cores.
JOBS  := $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 1)))
GOTEST = $(GO) test -timeout 1h -p $(JOBS) $(TESTFLAGS)
# $(call one_of,VARIABLE,CHOICES) stops make if the variable names something else.
one_of = $(if $(filter-out $2,$($1)),$(error $1=$($1) is unknown; choose from: $2))
# $(call containing,REGEXP,FOLDERS) lists the packages that have a matching test file.
containing = $(sort $(dir $(shell grep -rlE $1 --include='*_test.go' $2)))

# Everything outside the folders of the other suites.
UNIT = $(shell $(GO) list -e ./... | grep -vE '/test/(sim|compat|process|smoke|interop|dist)(/|$$)')

test: ## run the quick tests, which need only Go; SUITE=unit, sim, compat, process, smoke or race runs a suite of CI
	@$(call one_of,SUITE,$(SUITES))$(MAKE) --no-print-directory $(addprefix suite-,$(SUITE))

# These check the source and the released names, for which they run the compiler.
SOURCE_CHECKS := %/test/lint %/test/released

suite-quick:
	@$(GOTEST) -short $(filter-out $(SOURCE_CHECKS),$(UNIT))

suite-unit:
	@$(GOTEST) -tags long $(UNIT)
	cd tools/dist && $(GOTEST) .

suite-sim:
	$(GOTEST) -tags synctests ./test/sim/... ./test/cost

# These tests mostly wait for other processes.
suite-compat suite-process: suite-%:
	$(GOTEST) -parallel 4 ./test/$*/...

suite-smoke:
	$(GOTEST) -tags oracle ./test/smoke/...

# The layers of a running broker. The part "race" of test-full has the rest.
SERVER = . $(patsubst %,./internal/%/...,storage cluster coordinators serve broker) ./internal/observe/admin \
  ./test/broker

suite-race part-race: export CGO_ENABLED := 1
suite-race:
	$(GOTEST) -race -short -tags long $(SERVER)
	$(GOTEST) -race -short -tags synctests ./test/sim/...

record: PACKAGES ?= $(patsubst %/testdata/recordings,%,$(shell find . -path '*/testdata/recordings'))
record: ## run the comparisons against a live Kafka and store its responses; PACKAGES=./test/compat/tools selects
	TIDEMARK_RECORD=1 $(GOTEST) -tags oracle -count=1 $(PACKAGES)

test-full: ## run the slow parts that have not yet passed (hours; needs .ci/install); PART=NAME runs a part in any case
	@$(call one_of,PART,$(PARTS))tools/test-full $(if $(filter file,$(origin PART)),resume,run) $(PART)

test-results: ## list the results of test-full that hold for the current files
	@$(call one_of,PART,$(PARTS))tools/test-full show $(PART)

# Cached results would ignore the programs that these tests start.
suite-compat suite-process suite-smoke $(addprefix part-,$(PARTS)): GOTEST += -count=1

LIVE = $(GOTEST) -tags oracle -skip '^Test(Versions|Mild|Hangs|OrdinaryDay)'

part-live:
	$(LIVE) ./test/compat/... ./test/bench \
	  $(call containing,'^//go:build .*oracle|/harness/recording"',./cmd ./internal ./tidemarktest ./test/harness ./test/why)

# A comparison with the reference release cannot find the bugs that Tidemark shares with it.
part-newest: export TIDEMARK_KAFKA ?= 4.4.0
part-newest:
	$(LIVE) -run '^Test(Consumer|Share)?Groups$$|Transactions$$|NoCoordinator' ./test/compat/differential

part-upstream:
	$(GO) test -tags oracle -count=1 -v -timeout 4h ./test/upstream -run 'TestKafka/($(CLASS))' $(TESTFLAGS)

part-interop:
	$(LIVE) $(filter-out %/cluster,$(wildcard ./test/interop/*))

part-clusters: export TIDEMARK_SCALE ?= 2
part-clusters:
	$(LIVE) -parallel 4 ./test/interop/cluster -full
	$(GOTEST) -tags oracle -run TestProductionJourney ./test/smoke/guides -upgrade-from b08b83fb

# The disks that this test freezes are mounted in a private namespace. Without -v, a passing test would hide its tables.
part-faults:
	unshare --mount $(GO) test -tags oracle -count=1 -v -timeout $${TIDEMARK_SCALE:-1}h ./test/interop/cluster \
	  -run '^TestMild/($(CLUSTER))' $(TESTFLAGS)

part-hangs:
	unshare --mount $(GO) test -tags oracle -count=1 -v -timeout 1h ./test/interop/cluster \
	  -run '^TestHangs$$/($(CLUSTER))' $(TESTFLAGS)

part-day:
	$(GO) test -tags oracle -count=1 -v -timeout 1h ./test/interop/cluster -run '^TestOrdinaryDay$$/($(CLUSTER))' \
	  $(TESTFLAGS)

part-overload:
	$(GO) test -tags oracle -count=1 -v -timeout 2h ./test/overload -run '^TestOverload$$/($(CLUSTER))' $(TESTFLAGS)

part-soak:
	$(GO) test -tags oracle -count=1 -v -timeout 0 ./test/soak -soak-duration $(SOAKTIME) $(TESTFLAGS)

part-scale: export TIDEMARK_SCALE ?= 10
part-scale:
	$(GOTEST) -tags oracle -v ./test/scale
	$(GOTEST) -tags synctests -v -run '^TestManyBrokers$$' ./test/sim

# The test enters a private network namespace, in which it could not download the modules of the binary.
part-power:
	$(GO) mod download
	$(GO) test -tags oracle -count=1 -v -timeout $${TIDEMARK_SCALE:-1}h -parallel 2 ./test/power $(TESTFLAGS)

part-versions-early: export TIDEMARK_VERSIONS ?= 2 3.2 3.3 3.4 3.5 3.6
part-versions-3: export TIDEMARK_VERSIONS ?= 3.7 3.8 3.9
part-versions-4: export TIDEMARK_VERSIONS ?= 4
$(addprefix part-,$(VERSION_PARTS)):
	@mkdir -p bin && rm -f bin/$@.txt
	TIDEMARK_VERSIONS_RESULTS=$(CURDIR)/bin/$@.txt $(GOTEST) -tags oracle -p 2 -parallel 2 -run '^TestVersions' \
	  $(call containing,/harness/versions,./internal ./test); \
	tested=$$?; $(GO) run ./test/harness/versions/report bin/$@.txt && exit $$tested

# These tests compile everything again.
REBUILDS := '^Test(ReplaceRecipe|Rename|SecondMachineBuildsTheSameBytes|Publish)$$'

part-packages: dist
	$(GOTEST) -tags dist -skip $(REBUILDS) ./test/dist ./test/dist/image

part-guest: DISTFLAGS += -only deb,image,chart
part-guest: dist
	@$(GO) test -tags dist ./test/dist/guest -list '$(firstword $(subst /, ,$(STAGE)))' | grep '^Test' || \
	  { echo 'STAGE=$(STAGE) matches no stage; test/README.md lists them' >&2; exit 2; }
	$(GO) test -tags dist -count=1 -v -timeout 3h ./test/dist/guest -run '$(STAGE)' $(TESTFLAGS)

part-builds: dist cross
	$(GOTEST) -tags dist -run $(REBUILDS) ./test/dist

part-portable:
	@failed=0; for run in $(RUN); do tools/portable $$run $(PACKAGES) || failed=1; done; exit $$failed

part-fuzz:
	tools/fuzz $(FUZZTIME)

# The duration of these parts grows with their scale, and each simulated test has its own timeout.
part-seeds part-overlaps: GOTEST += -timeout 0

part-seeds: export TIDEMARK_SCALE ?= 50
part-seeds:
	$(GOTEST) -tags synctests -run '^Test((Random|RandomPartial|BackupDuring|ReplayDuring)Faults|RandomRestarts)$$' ./test/sim/...

part-overlaps: export TIDEMARK_SCALE ?= 84
part-overlaps:
	$(GOTEST) -tags synctests -run '^TestOverlappingFaults$$' ./test/sim

part-models:
	TIDEMARK_SCALE=200 $(GOTEST) -tags long -run 'TestSimulation$$|TestPlantedBugs|TestModel' \
	  ./internal/cluster/metadata/voter ./internal/coordinators/share
	$(GOTEST) -tags long $(call containing,'trial\.(Fresh)?Seed|rapid\.Check',./internal ./record ./vfs ./test/process) \
	  ./cmd/internal/commands/backuprun ./test/why

part-histories: export TIDEMARK_SCALE ?= 10
part-histories:
	$(LIVE) -run 'TestKafkaAcceptsResults$$|TestShare(Groups$$|State|Delivery|GroupUnderKills)|TestStreamsGroup' \
	  ./internal/offline/rescue ./test/compat/differential ./test/interop/clients ./test/interop/apps

part-mutants:
	$(GO) run ./test/mutate $(TESTFLAGS)

part-race:
	$(GOTEST) -race -tags long ./internal/storage/...
	$(GOTEST) -race -short -tags long ./test/compat/... ./test/process/... \
	  $(filter-out $(SOURCE_CHECKS) $(shell $(GO) list $(SERVER)),$(UNIT))
