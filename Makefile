# Targets install what they need (Debian packages by apt-get, Go modules) and say what they do. `make help` lists them.

GO ?= go
PREFIX ?= /usr/local
E2E_FLAGS ?=
E2E_TIMEOUT ?= 60m

# Debian packages: for local machines; to build bundles; and what the tests need besides: another program that
# reads bundles, and a virtual machine for what takes long.
MACHINE_PACKAGES = e2fsprogs iproute2 mmdebstrap mount nftables openssh-client systemd-container util-linux
BUNDLE_PACKAGES = apt-utils ca-certificates gcc libc6-dev libseccomp-dev patchelf pkg-config
TEST_PACKAGES = curl skopeo
test-long: TEST_PACKAGES += musl-tools openssl qemu-system-x86

# What the demo needs besides.
DEMO_PACKAGES = curl

# What it is measured against.
BENCH_PACKAGES = ansible-core skopeo

# The directories in distro that hold Go of our own; etcd's main is but a call of it, and of all of etcd.
OWN_MODULES = calico etcd/diskpriority

# The versions of Kubernetes that the tests use, a patch apart; the older minors have groups of their own.
VERSIONS = v1.37.1 v1.37.3
OLDER_VERSION = v1.36.8
OLDEST_VERSION = v1.35.12

# The end-to-end tests of "make test": hosts without a cluster, and the life of a cluster.
e2e-test = TestApply TestCluster

# What takes long, in groups of at most 45 minutes each on two cores, but for hours. CONTRIBUTING says which packages each covers;
# groups_test.go holds that every end-to-end test is in one.
GROUPS = race simulation failures safety fuzz machines ssh distributions hosts bundles kills members memberskilled endpoint topologies calico crio docker runtimechange registry networks upstream etcdmoves backups restore trouble settings renewal rotation rotationkilled rotationrestored keys upgrades released older oldest demo chaos vm vmcrio hours
e2e-machines = TestMachines TestNothingLeaves TestTwoSets TestDiskIsFull TestKilled TestKilledSupervisor TestKilledBuild TestRefusals
e2e-distributions = TestDistributions TestPackagesBecomeImages
e2e-ssh = TestSSH TestLikeSSH TestAuthorize TestLaunch TestPackagesReplace TestPackageManagers
e2e-bundles = TestBundles TestBundleIsReadByOthers TestImagesRunAsUpstreams TestExportedBundle TestBuildFailsWell TestKilledBundle \
	TestBuildIsReproducible TestProgramsOnAMachine TestPauseOnAMachine TestPackagesOnAMachine TestControlPlaneAnswers TestPulledBundle
e2e-kills = TestUnlucky TestDisturbed
e2e-safety = TestSafety
e2e-members = TestMembersComeAndGo
e2e-memberskilled = TestMembersKilled
e2e-endpoint = TestEndpoint
e2e-topologies = TestSecondReference TestEtcdClusters TestExternal TestFourthReference
e2e-docker = TestDocker TestExternalDocker TestLeavingOwnDocker
e2e-calico = TestCalico TestCalicoIsKept TestCalicoManifest
e2e-runtimechange = TestRuntimeChange
e2e-vmcrio = TestVirtualCRIO
e2e-crio = TestFirstReference
e2e-networks = TestPolicy TestOwnPlugin TestNodeServices
e2e-upstream = TestUpstreamNetwork
e2e-registry = TestThirdReference TestRegistryIsKept
e2e-etcdmoves = TestEtcdMoves
e2e-backups = TestBackups TestBadBackups
e2e-restore = TestRestoreKilled TestRestoreOnto
e2e-renewal = TestRenewal
e2e-hours = TestFourHours
e2e-trouble = TestRenamedHost TestNodesChangedByHand TestFullEtcd TestEtcdElection TestEtcdRollback TestEtcdWithUsers TestPodNetwork
e2e-hosts = TestPastIsTold TestHostsWithAPast TestRuntime
e2e-settings = TestSettings TestBadSettings TestFifthReference TestSingleSignOn TestCPUAndMemory
e2e-upgrades = TestUpgrade TestUpgradeKilled TestBrokenBundle
e2e-rotation = TestRotation
e2e-rotationkilled = TestRotationKilled
e2e-rotationrestored = TestRotationRestored
e2e-keys = TestOwnCAs TestEncryptionChanges TestTokensOfPods TestExpiredCAs
e2e-released = TestReleased
e2e-older = TestOlderKubernetes TestMinorUpgrade
e2e-oldest = TestTwoMinors
e2e-demo = TestDemo
e2e-chaos = TestChaos
e2e-vm = TestOtherControlGroups TestVirtualHost TestVirtualNode

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "%-12s %s\n", $$1, $$2}' Makefile

.PHONY: build
build: ## build bin/kubewright
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags="-s -w" -o bin/kubewright ./cmd/kubewright

.PHONY: install
install: ## copy bin/kubewright, which "make build" made, to PREFIX/bin
	install -D -m 755 bin/kubewright $(DESTDIR)$(PREFIX)/bin/kubewright

.PHONY: bundles
bundles: bundle-packages build ## build the bundle of node software that tests use: minutes the first time, nothing when nothing has changed
	@for v in $(VERSIONS); do echo "building the bundle of Kubernetes $$v"; bin/kubewright bundle build --kubernetes $$v || exit; done
	$(GO) test ./internal/converge -run '^TestOwnSettings$$' -store $(or $(XDG_DATA_HOME),$(HOME)/.local/share)/kubewright/bundles

.PHONY: demo
demo: demo-packages build ## bring up a highly available cluster on five local machines, and use it
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags="-s -w" -o bin/testserver ./test/testserver
	bin/kubewright bundle build
	@./demo.sh

# Runs some end-to-end tests: $(call e2e,TestA TestB).
space := $(subst ,, )
e2e = $(GO) test -count=1 -timeout $(E2E_TIMEOUT) $(E2E_FLAGS) ./test/e2e -run '^($(subst $(space),|,$(strip $(1))))$$'

.PHONY: test
test: test-packages build lint bundles ## all tests that a change must pass (root)
	$(GO) test -timeout 30m ./api/... ./cmd/... ./internal/... .
	@for m in $(OWN_MODULES); do $(GO) test -C distro/$$m ./... || exit; done
	$(call e2e,$(e2e-test))

.PHONY: test-long
test-long: test-packages build bundles ## what takes long (root): all groups, or one of them by GROUP=members
	@for g in $(or $(GROUP),$(GROUPS)); do echo "group $$g"; $(MAKE) --no-print-directory group-$$g || exit; done

group-race:
	$(GO) test -race -count=3 ./api/... ./cmd/... ./internal/... .

group-simulation:
	$(GO) test -count=1 -timeout 60m -run='TestSimulation|TestUpgradeOfFleets' ./internal/converge -fleets=10000 -upgrades=10000

group-failures:
	$(GO) test -count=1 -timeout 60m -run=TestFailures ./internal/converge -exhaustive

group-fuzz:
	$(GO) test -run='^$$' -fuzz=FuzzParse -fuzztime=1m ./api/v1alpha1
	$(GO) test -run='^$$' -fuzz=FuzzSign -fuzztime=1m ./internal/pki
	$(GO) test -run='^$$' -fuzz=FuzzParse -fuzztime=1m ./internal/rotation
	$(GO) test -run='^$$' -fuzz=FuzzRates -fuzztime=1m ./internal/cli
	$(GO) test -run='^$$' -fuzz=FuzzConvert -fuzztime=1m -fuzzminimizetime=10x ./internal/importer
	$(GO) test -run='^$$' -fuzz=FuzzImport -fuzztime=1m ./internal/bundle
	$(GO) test -run='^$$' -fuzz=FuzzImportable -fuzztime=1m ./internal/bundle/build
	$(GO) test -run='^$$' -fuzz=FuzzExtract -fuzztime=1m ./internal/bundle/pull

group-upstream: E2E_FLAGS += -v

group-calico group-networks group-topologies group-upstream: group-%:
	bin/kubewright bundle build --with calico
	$(GO) test -count=1 -tags=programs ./internal/component/network -run TestBundledRelease
	$(call e2e,$(e2e-$*))

with-crio = calico cri-o
with-docker = docker
with-runtimechange = cri-o docker
with-vmcrio = cri-o

group-crio group-docker group-runtimechange group-vmcrio: group-%:
	bin/kubewright bundle build $(addprefix --with=,$(with-$*))
	$(call e2e,$(e2e-$*))

group-hours: E2E_TIMEOUT = 5h

group-keys:
	dir=$$(mktemp -d) && trap 'rm -r $$dir' EXIT && bin/kubewright bundle unpack $(lastword $(VERSIONS)) programs $$dir && \
		$(GO) test -count=1 -tags=programs ./internal/resource/kubeapi -run TestRewritten -programs $$dir/usr/local/bin
	$(call e2e,$(e2e-keys))

group-registry:
	bin/kubewright bundle build --with docker,registry
	dir=$$(mktemp -d) && trap 'rm -r $$dir' EXIT && bin/kubewright bundle unpack $(lastword $(VERSIONS)) programs $$dir && \
		$(GO) test -count=1 -race -tags=programs ./internal/registry -programs $$dir/usr/local/bin
	$(call e2e,$(e2e-registry))

group-older:
	bin/kubewright bundle build --kubernetes $(OLDER_VERSION)
	$(call e2e,$(e2e-older))

group-oldest:
	bin/kubewright bundle build --kubernetes $(OLDER_VERSION)
	bin/kubewright bundle build --kubernetes $(OLDEST_VERSION)
	$(call e2e,$(e2e-oldest))

group-%:
	@test -n "$(e2e-$*)" || { echo "there is no group $*; there are: $(GROUPS)" >&2; exit 1; }
	$(call e2e,$(e2e-$*))

.PHONY: bench
bench: bench-packages bundles ## measure (root): 1,000 and 5,000 hosts; machines to SSH, back to fresh, down; host preparation, also by Ansible; clusters, also by kubeadm
	$(GO) test -run='^$$' -bench=. -benchtime=1x -count=1 -timeout 60m ./internal/converge
	bin/kubewright bundle build --kubernetes $(OLDER_VERSION)
	$(GO) test -run='^$$' -bench=. -benchtime=5x -count=1 -timeout 480m ./test/e2e

.PHONY: pictures
pictures: build ## draw docs/pictures/{plan,apply,status}.svg again, of what they show of a running cluster: make pictures CLUSTER=DIR/cluster.yaml applies it
	@./pictures.sh "$(CLUSTER)"

.PHONY: lint
lint: ## formatting, vet and linters
	@test -z "$$(gofmt -l .)" || { echo "not formatted; run gofmt -w on:"; gofmt -l .; exit 1; }
	$(GO) vet -tags=ownkernel,programs ./...
	@for m in $(OWN_MODULES); do $(GO) vet -C distro/$$m ./... || exit; done
	$(GO) tool -modfile=tools/go.mod staticcheck -tags=ownkernel,programs ./...
	$(GO) tool -modfile=tools/go.mod errcheck -tags=ownkernel,programs -exclude tools/errcheck.txt ./...

.PHONY: machine-packages
machine-packages:
	@./install-packages.sh $(MACHINE_PACKAGES)

.PHONY: bundle-packages
bundle-packages:
	@./install-packages.sh $(BUNDLE_PACKAGES)

.PHONY: test-packages
test-packages:
	@./install-packages.sh $(MACHINE_PACKAGES) $(BUNDLE_PACKAGES) $(TEST_PACKAGES)

.PHONY: demo-packages
demo-packages:
	@./install-packages.sh $(MACHINE_PACKAGES) $(BUNDLE_PACKAGES) $(DEMO_PACKAGES)

.PHONY: bench-packages
bench-packages:
	@./install-packages.sh $(MACHINE_PACKAGES) $(BENCH_PACKAGES)
