# Targets install what they need (Debian packages by apt-get, Go modules) and say what they do. `make help` lists them.

GO ?= go
PREFIX ?= /usr/local
E2E_FLAGS ?=
E2E_TIMEOUT ?= 60m

# Debian packages for local machines, for building bundles, and for the tests.
MACHINE_PACKAGES = debian-archive-keyring e2fsprogs iproute2 kmod mmdebstrap mount nftables openssh-client \
	systemd-container util-linux
BUNDLE_PACKAGES = apt-utils ca-certificates gcc libc6-dev libseccomp-dev patchelf pkg-config
TEST_PACKAGES = curl openssl skopeo

# Additional packages for the demo.
DEMO_PACKAGES = ca-certificates curl

# The tools that the benchmarks compare Kubewright with.
BENCH_PACKAGES = ansible-core skopeo

# The directories in distro that contain our own Go code.
OWN_MODULES = calico etcd/diskpriority traefik/httpauth

# The versions of Kubernetes that the benchmarks of upgrades start from.
BENCH_VERSIONS = v1.37.1 v1.36.8

# The packages with unit tests, and further flags for "go test".
PACKAGES = ./api/... ./cmd/... ./internal/... ./test/e2e/testlog ./test/long ./test/records ./test/repository \
	./test/testserver ./tools/...
FLAGS =

# Building, linting and testing with the same settings compiles each package only once. Bundles and test/e2e use them
# too. The programs are stripped, so debug information would only slow the compiler down.
COMPILE_FLAGS = -trimpath -gcflags=all=-dwarf=false
GOENV = CGO_ENABLED=0 GOFLAGS="$(strip $(GOFLAGS) $(COMPILE_FLAGS))"

# With 2 GiB of available memory for each CPU, the compiler collects garbage less often, which saves a tenth of its time.
demo-steps bundles: GC = $(shell awk -v cpus=$$(nproc) \
	'/^MemAvailable/ && $$2 > cpus * 2 * 1024 * 1024 {print "GOGC=1000 GOMEMLIMIT=1500MiB"}' /proc/meminfo)

MINUTES ?= 60

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "%-12s %s\n", $$1, $$2}' Makefile

# The end-to-end tests set BIN to build their own copies of the programs.
BIN = bin
GOBUILD = CGO_ENABLED=0 $(GC) $(GO) build $(COMPILE_FLAGS) -ldflags="-s -w"

# The architectures of the hosts that the program can manage. It embeds one agent for each.
AGENTS ?= $(shell $(GO) env GOARCH)
AGENT_DIR = bin/agents
# The overlay names the agents to embed. Each list has its own, so that concurrent builds do not affect each other.
OVERLAY = $(AGENT_DIR)/overlay-$(shell echo $(AGENTS) | tr ' ' -).json
TAGS =
PROGRAM = kubewright

.PHONY: build
build: agents ## build bin/kubewright, with the agent for this architecture embedded, or with AGENTS="amd64 arm64"
	$(GOBUILD) $(TAGS) -overlay=$(OVERLAY) -o $(BIN)/$(PROGRAM) ./cmd/kubewright

.PHONY: agents
agents:
	for arch in $(AGENTS); do \
		GOOS=linux GOARCH=$$arch $(GOBUILD) $(TAGS) -o $(AGENT_DIR)/linux-$$arch ./cmd/kubewright-agent || exit; \
	done
	GOOS= GOARCH= $(GOENV) $(GO) run ./tools/embedagents $(OVERLAY) $(AGENTS:%=$(AGENT_DIR)/linux-%)

.PHONY: build-quick
build-quick: ## build bin/kubewright-quick, which has shorter waits and is for tests only
	$(MAKE) build TAGS=-tags=quick AGENT_DIR=bin/agents/quick PROGRAM=kubewright-quick

# The workstations that a release is for. Each program embeds the agents of all RELEASE_AGENTS.
TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
RELEASE_AGENTS = amd64 arm64
# Releases use exactly the Go version of go.mod, which the go command downloads.
RELEASE_GO = go$(shell sed -n 's/^go //p' go.mod)
# These settings replace the user's, which would change the programs. Go takes the version from Git.
RELEASE_ENV = GOTOOLCHAIN=$(RELEASE_GO) GOFLAGS=-buildvcs=true GOAMD64=v1 GOARM64=v8.0 GOFIPS140=off GOWORK=off

.PHONY: release
release: ## write archives, packages, an SBOM and checksums to dist, for all workstations or for TARGETS=linux/amd64
	rm -rf dist
	for target in $(TARGETS); do \
		$(RELEASE_ENV) GOOS=$${target%/*} GOARCH=$${target#*/} $(MAKE) build \
			AGENTS="$(RELEASE_AGENTS)" AGENT_DIR=bin/release/agents BIN=bin/release/$$target || exit; \
	done
	$(RELEASE_ENV) $(GOENV) $(GO) build -C tools/nfpm -o ../../bin/release/nfpm github.com/goreleaser/nfpm/v2/cmd/nfpm
	$(RELEASE_ENV) $(GOENV) $(GO) run ./tools/release -nfpm bin/release/nfpm -out dist \
		$(RELEASE_AGENTS:%=-agent bin/release/agents/linux-%) $(TARGETS:%=bin/release/%/kubewright)

.PHONY: vulncheck
vulncheck: ## check the code and the Go version of a release for known vulnerabilities; FLAGS="-db URL" selects a database
	$(RELEASE_ENV) $(GOENV) $(GO) tool -modfile=tools/govulncheck/go.mod govulncheck $(FLAGS) ./cmd/...

.PHONY: scan-pins
scan-pins: ## fail if a component in distro has a vulnerability with a fix; FLAGS="-db FILE" selects a database
	$(GOENV) $(GO) run ./tools/scanpins $(FLAGS)

.PHONY: install
install: ## copy bin/kubewright, which "make build" made, to PREFIX/bin
	install -d $(DESTDIR)$(PREFIX)/bin
	install -m 755 bin/kubewright $(DESTDIR)$(PREFIX)/bin/kubewright

.PHONY: bundles
bundles: bundle-packages build ## build the newest bundle, if it changed; WITH=calico,docker adds components to it, and ALSO=v1.36.8 builds other versions
	$(GC) bin/kubewright bundle build --file= $(if $(WITH),--with $(WITH))
	@for v in $(ALSO); do echo "building the bundle of Kubernetes $$v"; $(GC) bin/kubewright bundle build --file= --kubernetes $$v || exit; done

# The source of the demo's node software: build, pull, or a file from "kubewright bundle export". BUNDLE_FLAGS are
# passed to the bundle command, for example to name mirrors. DEBIAN_MIRROR replaces ftp.debian.org.
BUNDLE ?= build

.PHONY: demo
demo: ## bring up a highly available cluster on five local machines, and use it (root); BUNDLE=pull or BUNDLE=FILE compiles no Kubernetes
	@hack/demo-start.sh $(MAKE) --no-print-directory demo-steps

.PHONY: demo-steps
demo-steps: demo-packages
	$(GOENV) $(GO) run ./tools/preparedemo -debian-mirror="$(DEBIAN_MIRROR)"
	@$(GC) $(MAKE) --no-print-directory build
	$(GOBUILD) -o bin/testserver ./test/testserver
	@$(GC) hack/demo.sh

.PHONY: check
check: vet ## check an edit quickly: formatting, vet, and the unit tests with -short
	$(GOENV) $(GO) test -vet=off -short $(PACKAGES) $(FLAGS)

.PHONY: test
test: ## run all unit tests, or PACKAGES=./internal/cli FLAGS="-run TestHelp"
	$(GOENV) $(GO) test -vet=off -timeout 30m $(PACKAGES) $(FLAGS)

.PHONY: test-unit
test-unit: test

# The packages with tests that are skipped without root or without a Debian package.
PRIVILEGED = $(sort $(dir $(shell grep -rlP 't\.Skipf?."(?!slow")' --include='*_test.go' ./internal)))

.PHONY: test-e2e
test-e2e: test-packages bundles test-settings ## create and operate a cluster on local machines (root)
	$(MAKE) --no-print-directory test PACKAGES="$(PRIVILEGED)"
	@for m in $(OWN_MODULES); do $(GOENV) $(GO) test -C distro/$$m -vet=off ./... || exit; done
	$(GOENV) $(GO) test -vet=off -v -count=1 -timeout $(E2E_TIMEOUT) ./test/e2e -run '^(TestApply|TestCluster)$$' $(E2E_FLAGS)

# Checks that the programs of every stored bundle accept the flags that Kubewright gives them.
.PHONY: test-settings
test-settings: bundles
	$(GOENV) $(GO) test -vet=off ./internal/component/upgrade $(FLAGS) -run '^TestOwnSettings$$' -store $(or $(XDG_DATA_HOME),$(HOME)/.local/share)/kubewright/bundles

LONG_TESTS = bin/long-tests $(SHARD:%=-shard %)

bin/long-tests: $(wildcard test/long/*.go)
	$(GOENV) $(GO) build -o $@ ./test/long

.PHONY: test-status
test-status: bin/long-tests ## print which long tests failed, and the age of each pass
	@bin/long-tests status

.PHONY: test-gate
test-gate: bin/long-tests ## run the long tests that a release must pass; resumes while the code is unchanged; SHARD=2/4 runs a quarter (root)
	@$(LONG_TESTS) gate

.PHONY: test-weekly
test-weekly: bin/long-tests ## run fuzzing, the large simulations and the other weekly tests (root)
	@$(LONG_TESTS) weekly

.PHONY: test-bundles
test-bundles: bin/long-tests ## build the bundles of test-gate and test-weekly (root)
	@bin/long-tests bundles

.PHONY: test-stale
test-stale: bin/long-tests ## run the failed and then the oldest long tests for at most MINUTES=60 (root)
	@$(LONG_TESTS) stale $(MINUTES)

.PHONY: test-long
test-long: bin/long-tests ## run all long tests, or TESTS='TestA TestB'; SHARD=2/4 runs a quarter (root)
	@$(LONG_TESTS) run $(TESTS)

.PHONY: bench
bench: bench-packages bundles ## measure (root): 1,000 and 5,000 hosts; machines to SSH, back to fresh, down; host preparation, also by Ansible; clusters, also by kubeadm
	$(GO) test -run='^$$' -bench=. -benchtime=1x -count=1 -timeout 60m ./internal/operation
	$(MAKE) bundles ALSO="$(BENCH_VERSIONS)"
	$(GO) test -run='^$$' -bench=. -benchtime=5x -count=1 -timeout 480m ./test/e2e

.PHONY: pictures
pictures: build ## draw docs/pictures/{plan,apply,status}.svg again, of what they show of a running cluster: make pictures CLUSTER=DIR/cluster.yaml applies it
	@tools/pictures/pictures.sh "$(CLUSTER)"

.PHONY: vet
vet:
	@test -z "$$(gofmt -l .)" || { echo "not formatted; run gofmt -w on:"; gofmt -l .; exit 1; }
	$(GOENV) $(GO) vet -tags=ownkernel,programs ./...

.PHONY: lint
lint: vet ## formatting, vet, linters, and compiling for macOS and arm64
	$(GOENV) $(GO) vet -tags=quick ./internal/base/timing
	$(GOENV) GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./cmd/kubewright
	$(GOENV) GOOS=linux GOARCH=arm64 $(GO) build -o /dev/null ./cmd/kubewright ./cmd/kubewright-agent
	@for m in $(OWN_MODULES); do $(GOENV) $(GO) vet -C distro/$$m ./... || exit; done
	$(GOENV) $(GO) tool -modfile=tools/lint/go.mod staticcheck -tags=ownkernel,programs ./...
	$(GOENV) $(GO) tool -modfile=tools/lint/go.mod errcheck -tags=ownkernel,programs -exclude tools/lint/errcheck.txt ./...
	$(GOENV) $(GO) tool -modfile=tools/lint/go.mod actionlint -shellcheck= -pyflakes= .github/workflows/*.yaml

.PHONY: machine-packages
machine-packages:
	@hack/install-packages.sh $(MACHINE_PACKAGES)

.PHONY: bundle-packages
bundle-packages:
	@hack/install-packages.sh $(BUNDLE_PACKAGES)

.PHONY: test-packages
test-packages:
	@hack/install-packages.sh $(MACHINE_PACKAGES) $(BUNDLE_PACKAGES) $(TEST_PACKAGES)

.PHONY: demo-packages
demo-packages:
	@hack/install-packages.sh $(MACHINE_PACKAGES) $(if $(filter build,$(BUNDLE)),$(BUNDLE_PACKAGES)) $(DEMO_PACKAGES)

.PHONY: bench-packages
bench-packages:
	@hack/install-packages.sh $(MACHINE_PACKAGES) $(BENCH_PACKAGES)
