# The long tests. Their results are in passed.tsv. See docs/development/long-tests.md.

# Shell commands that prepare a test. Each runs at most once in a run, and does not count as the test's time.
setups:
  # Every end-to-end test needs the first of these, and one of the two programs.
  e2e: >-
    make test-packages &&
    CGO_ENABLED=0 go test -c -trimpath -gcflags=all=-dwarf=false -vet=off -o bin/e2e.test ./test/e2e
  program: make build
  quick-program: make build-quick

  newest: make bundles
  patches: make bundles ALSO=v1.37.1
  addons: make bundles WITH=helm,local-storage,metallb,traefik
  metallb: make bundles WITH=metallb
  calico: make bundles WITH=calico
  crio: make bundles WITH=cri-o
  docker: make bundles WITH=docker
  calico-crio: make bundles WITH=calico,cri-o
  crio-docker: make bundles WITH=cri-o,docker
  helm: make bundles WITH=helm
  helm-storage: make bundles WITH=helm,local-storage
  docker-registry: make bundles WITH=docker,registry
  older: make bundles ALSO=v1.36.8
  oldest: make bundles ALSO="v1.36.8 v1.35.12"
  # The release candidate has its own store, because older releases would choose it. The store starts as a copy of the
  # default one, so that only Kubernetes and cri-dockerd are compiled.
  candidate: >-
    make bundles WITH=docker && store="${XDG_DATA_HOME:-$HOME/.local/share}/kubewright/bundles" &&
    { test -d "$store-candidate" || cp -al "$store" "$store-candidate"; } &&
    bin/kubewright bundle build --with docker --store "$store-candidate" &&
    GOGC=400 bin/kubewright bundle build --with docker --store "$store-candidate" --kubernetes v1.38
  kubeadm: >-
    micromamba create -y -q -p "$PWD/bin/kubernetes-v1.33.4" -c conda-forge
    kubernetes-client=1.33.4 kubernetes-node=1.33.4 kubernetes-server=1.33.4
  cilium: make test-packages && test/e2e/cilium-images.sh
  musl: hack/install-packages.sh musl-tools
  qemu: hack/install-packages.sh qemu-system-x86
  debian-disk: hack/install-packages.sh qemu-system-x86 dnsmasq-base && test/e2e/installers/build.sh debian
  ubuntu-disk: hack/install-packages.sh qemu-system-x86 dnsmasq-base && test/e2e/installers/build.sh ubuntu
  rocky-disk: hack/install-packages.sh qemu-system-x86 dnsmasq-base && test/e2e/installers/build.sh rocky
  qemu-arm64: hack/install-packages.sh qemu-system-arm qemu-user-static
  cross-tools: hack/install-packages.sh gcc-aarch64-linux-gnu libc6-dev-arm64-cross pkg-config qemu-user-static
  # The arm64 bundle has its own store, because other tests and older releases expect one platform in the default one.
  arm64: >-
    hack/install-packages.sh gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user-static && make bundles &&
    bin/kubewright bundle build --platform linux/arm64
    --store "${XDG_DATA_HOME:-$HOME/.local/share}/kubewright/bundles-arm64"
  qemu-aarch64: hack/install-packages.sh qemu-user-static
  minio: micromamba create -y -q -p "$PWD/bin/minio" -c conda-forge minio-server
  opentofu: micromamba create -y -q -p "$PWD/bin/opentofu" -c conda-forge opentofu
  sops: micromamba create -y -q -p "$PWD/bin/sops" -c conda-forge go-sops
  chromium: hack/install-packages.sh chromium chromium-driver fonts-inter
  rpm: hack/install-packages.sh rpm
  release: make release TARGETS="linux/amd64 linux/arm64"

# name       a function in test/e2e, or any name if run is set
# run        a shell command, for a test that is not in test/e2e; it must run "go test" with -v
# bundle     the setup that builds the test's bundles; tests with the same bundle run together
# needs      other setups
# gate       part of "make test-gate"
# weekly     part of "make test-weekly"
# realTimes  use the released timings, because the test counts failed requests, reports times or needs the longer waits
# maySkip    the command runs a whole suite, in which some tests skip themselves on some computers
# timeout    default: 1h
tests:
  # Without machines
  - name: race
    run: >-
      go test -v -race -vet=off -count=1 -timeout 110m
      -skip '^(TestFailures|TestSimulation|TestCommandSequences|TestUpgradeOfFleets)$'
      ./api/... ./cmd/... ./internal/... ./test/repository ./tools/...
    maySkip: true
    timeout: 2h
  # Each of these runs the scheduler thousands of times, which takes long.
  - name: race-explorations
    weekly: true
    run: >-
      go test -v -race -count=1 -timeout 110m -run '^(TestFailures|TestSimulation|TestCommandSequences)$'
      ./internal/operation -one-in=1
      -fleets=1000 &&
      go test -v -race -count=1 -timeout 110m -run TestUpgradeOfFleets ./internal/component/all -upgrades=200
    timeout: 2h
  - name: fleets
    gate: true
    run: >-
      make test PACKAGES=./internal/operation FLAGS="-v -count=1 -run TestSimulation -fleets=1000" &&
      make test PACKAGES=./internal/operation FLAGS="-v -count=1 -run TestWrongClusterFiles -mistakes=30" &&
      make test PACKAGES=./internal/component/all FLAGS="-v -count=1 -run TestUpgradeOfFleets -upgrades=200"
  - name: sequences
    run: >-
      make test PACKAGES=./internal/operation
      FLAGS="-v -count=1 -timeout 60m -run 'TestCommandSequences|InUse' -sequences=200"
  - name: sick-fleets
    run: make test PACKAGES=./internal/operation FLAGS="-v -count=1 -run TestLargeFleet -large-fleets=100"
  - name: simulation
    weekly: true
    run: >-
      go test -v -count=1 -timeout 60m -run TestSimulation ./internal/operation -fleets=10000 &&
      go test -v -count=1 -timeout 60m -run TestUpgradeOfFleets ./internal/component/all -upgrades=10000
  - name: failures
    gate: true
    run: make test PACKAGES=./internal/operation FLAGS="-v -count=1 -timeout 60m -run TestFailures -exhaustive"
  # The benchmark fails if 5,000 hosts need too much memory.
  - name: fleet-memory
    weekly: true
    run: go test -v -count=1 -timeout 30m -run '^$' -bench BenchmarkScale -benchtime 1x ./internal/operation
  - name: fleet-pools
    weekly: true
    run: go test -v -count=1 -run '^$' -bench BenchmarkPools -benchtime 1x ./internal/operation
  - name: fleet-drains
    run: hack/with-programs.sh ./internal/operation -run '^$' -bench BenchmarkDrains -benchtime 1x
    bundle: newest
  - name: rollouts
    gate: true
    run: hack/with-programs.sh ./test/rollouts -tags=programs,quick
    bundle: newest
  - name: rollout-seeds
    weekly: true
    run: hack/with-programs.sh ./test/rollouts -tags=programs,quick -timeout 50m -run TestSeeds -seeds=300
    bundle: newest
  - name: fuzz
    weekly: true
    run: hack/fuzz.sh 1m
  - name: settings
    gate: true
    run: make test-settings FLAGS=-v
    bundle: patches
  - name: calico-release
    gate: true
    run: make test PACKAGES=./internal/component/network FLAGS="-v -count=1 -tags=programs -run TestBundledRelease"
    bundle: calico
  - name: add-on-releases
    gate: true
    run: make test PACKAGES=./internal/component/shared/addons FLAGS="-v -count=1 -tags=programs -run TestUpstream"
  - name: add-on-objects
    gate: true
    run: hack/with-programs.sh ./internal/component/all -run 'TestAddonsWithAPIServer|TestPatchedAddonsWithAPIServer'
    bundle: newest
  - name: cross-build
    gate: true
    run: make test PACKAGES=./internal/bundle/build FLAGS="-v -count=1 -tags=programs -run TestCrossBuild"
    needs: [cross-tools]
  - name: debian-packages
    run: make test PACKAGES=./internal/bundle/build FLAGS="-v -count=1 -timeout 30m -tags=programs -run TestRealDebian"
  - name: scan
    gate: true
    run: make test PACKAGES=./internal/bundle/scan FLAGS="-v -count=1 -tags=programs -run TestReal"
    bundle: newest
  - name: scan-pins
    gate: true
    run: make test PACKAGES=./tools/scanpins FLAGS="-v -count=1 -tags=programs -run TestReal"
  - name: reencryption
    gate: true
    run: hack/with-programs.sh ./internal/resource/kube/keyrotation -run TestRewritten
    bundle: newest
  - name: backup-lock
    gate: true
    run: hack/with-programs.sh ./internal/resource/etcdmember -run TestRealEtcd
    bundle: newest
  - name: containerd-trial
    gate: true
    run: hack/with-programs.sh ./internal/operation/adopt -run TestTrialWithRealContainerd
    bundle: newest
  - name: manifests-api
    gate: true
    run: hack/with-programs.sh ./internal/component/manifests -run TestRealAPIServer
    bundle: newest
  - name: helm
    gate: true
    run: hack/with-programs.sh ./internal/resource/kube/helm -run 'TestRealHelm|TestSubchartsMatchHelm'
    bundle: helm
  - name: registry-programs
    run: CGO_ENABLED=1 hack/with-programs.sh -race ./internal/host/registry
    bundle: docker-registry
  - name: TestAlertRules
  - name: minio
    gate: true
    run: >-
      make test PACKAGES=./internal/client/backup
      FLAGS="-v -count=1 -tags=programs -run TestMinIO -minio '$PWD/bin/minio/bin/minio'"
    needs: [minio]
  - name: sops
    gate: true
    run: >-
      PATH="$PWD/bin/sops/bin:$PATH" make test PACKAGES=./internal/cluster
      FLAGS="-v -count=1 -tags=programs -run TestRealSOPS"
    needs: [sops]
  - name: dashboard-browser
    gate: true
    run: >-
      make test PACKAGES=./internal/ui/dashboard
      FLAGS="-v -count=1 -tags=programs -run TestBrowser -bench BenchmarkPage"
    needs: [chromium]

  # Local machines, SSH and packages
  - name: TestMachines
    gate: true
  - name: TestNoPacketReachesUplink
    gate: true
  - name: TestNoIPv6PacketReachesUplink
    gate: true
  - name: TestMachinesIPv6
    gate: true
  - name: TestMachinesDualStack
    gate: true
  - name: TestTwoSets
    gate: true
  - name: TestDiskIsFull
    gate: true
  - name: TestKilled
    gate: true
  - name: TestKilledSupervisor
    gate: true
  - name: TestKilledBuild
    gate: true
  - name: TestRefusals
    gate: true
  - name: TestFailureIsReported
    gate: true
  - name: TestSSH
    gate: true
  - name: TestManyLogins
    gate: true
  - name: TestKeyTrouble
    bundle: newest
  - name: TestLikeSSH
    gate: true
  - name: TestAuthorize
    gate: true
  - name: TestLaunch
    gate: true
  - name: TestPackagesReplace
    gate: true
    bundle: newest
  - name: TestPackageManagers
    bundle: newest

  # Bundles
  - name: TestBundles
    gate: true
    bundle: patches
  - name: TestBundleIsReadByOthers
    gate: true
    bundle: patches
  - name: TestImagesRunAsUpstreams
    gate: true
    bundle: patches
  - name: TestExportedBundle
    gate: true
    bundle: newest
  - name: TestBuildFailsWell
    gate: true
    bundle: newest
  - name: TestKilledBundle
    gate: true
    bundle: newest
  - name: TestBuildIsReproducible
    bundle: newest
  - name: TestProgramsOnAMachine
    gate: true
    bundle: patches
  - name: TestPauseOnAMachine
    gate: true
    bundle: newest
  - name: TestPackagesOnAMachine
    gate: true
    bundle: newest
  - name: TestControlPlaneAnswers
    bundle: patches
  - name: TestReadme
    gate: true
    bundle: newest
    realTimes: true
    timeout: 25m
  - name: TestPulledBundle
    gate: true
    bundle: newest
  - name: TestPulledUpgrade
    bundle: older
  - name: TestVersions
    bundle: newest

  # Releases and installation
  - name: TestMakeRelease
    needs: [rpm]
  - name: TestArm64Workstation
    bundle: newest
    needs: [release, qemu-aarch64]
  - name: TestDebianPackage
    bundle: newest
    needs: [release]
  - name: TestWorkflows
    bundle: newest
    realTimes: true
  - name: TestGoInstall
    bundle: newest

  # Hosts
  - name: TestFakesLikeTheRealHost
    gate: true
  - name: TestDistributions
    gate: true
    bundle: newest
  - name: TestHostServices
    bundle: newest
  - name: TestPackagesBecomeImages
    bundle: newest
    realTimes: true
  - name: TestPastIsTold
    gate: true
    bundle: newest
  - name: TestHostsWithAPast
    bundle: newest

  # Failures and changes of members
  - name: TestSafety
    gate: true
    bundle: newest
    realTimes: true
  - name: TestMembersComeAndGo
    bundle: newest
    realTimes: true
  - name: TestLostDataIsRewritten
    bundle: newest
  - name: TestCorruptMember
    bundle: newest
  - name: TestRecover
    bundle: newest
  - name: TestAccess
    bundle: newest
  - name: TestRefusalOutlastsARepair
    bundle: newest
  - name: TestEtcdMoves
    bundle: newest
    realTimes: true
  - name: TestMembersKilled
    gate: true
    bundle: newest
  - name: TestUnlucky
    bundle: newest
  - name: TestDisturbed
    bundle: newest
  - name: TestChaos
    weekly: true
    bundle: newest
  - name: TestFullEtcd
    gate: true
    bundle: newest
  - name: TestEtcdElection
    gate: true
    bundle: newest
  - name: TestEtcdLock
    bundle: newest
  - name: TestEtcdRollback
    gate: true
    bundle: newest
  - name: TestEtcdWithUsers
    gate: true
    bundle: newest
  - name: TestTroubleshooting
    bundle: newest
  - name: TestEvidence
    gate: true
    bundle: newest
  - name: TestRandomDamage
    weekly: true
    bundle: newest
  - name: TestAPITrouble
    bundle: older
  - name: TestReboot
    gate: true
    bundle: newest
    realTimes: true
  - name: TestDrainDropsRequests
    bundle: newest
  - name: TestSickWorkers
    bundle: newest
    realTimes: true
  - name: TestDrainsKeepWorkloads
    gate: true
    bundle: newest
  - name: TestFleet
    bundle: newest
    needs: [opentofu]
  - name: TestNodeTrouble
    bundle: newest
  - name: TestRepairs
    bundle: newest
  - name: TestGPUToolkit
    bundle: newest
  - name: TestServiceMesh
    bundle: newest
  - name: TestStorageOperator
    bundle: newest
  - name: TestLoadImage
    bundle: docker
  - name: TestChangesByHand
    bundle: newest
    realTimes: true

  # Topologies and networks
  - name: TestEndpoint
    gate: true
    bundle: newest
    realTimes: true
  - name: TestEtcdClusters
    bundle: newest
  - name: TestExternal
    bundle: newest
  - name: TestFourthReference
    bundle: newest
  - name: TestSecondReference
    bundle: calico
  - name: TestNodeServices
    bundle: newest
    needs: [musl]
  - name: TestAlerts
    bundle: newest
  - name: TestCalico
    bundle: calico
    realTimes: true
  - name: TestCalicoIsKept
    bundle: calico
  - name: TestCalicoManifest
    bundle: calico
  - name: TestCalicoPolicy
    bundle: calico
    realTimes: true
  - name: TestPolicy
    bundle: newest
    realTimes: true
  - name: TestNewPodsAreProtected
    bundle: newest
    realTimes: true
  - name: TestSettingsTakeEffect
    bundle: calico
    realTimes: true
  - name: TestOwnPlugin
    bundle: calico
  - name: TestCilium
    bundle: helm-storage
    needs: [cilium]
  - name: TestUpstreamNetwork
    bundle: newest
  - name: TestUpstreamCalico
    bundle: calico
  - name: TestUpstreamDualStack
    bundle: newest
    timeout: 30m
  - name: TestConformance
    bundle: newest
    timeout: 2h
  - name: TestIPv4First
    gate: true
    bundle: addons
    timeout: 20m
  - name: TestIPv6First
    bundle: calico
    timeout: 20m
  - name: TestIPv6Only
    bundle: docker-registry
    timeout: 20m

  # Container runtimes and the registry
  - name: TestRuntime
    bundle: newest
  - name: TestDocker
    bundle: docker
  - name: TestExternalDocker
    bundle: docker
  - name: TestLeavingOwnDocker
    bundle: docker
  - name: TestRuntimeChange
    bundle: crio-docker
    realTimes: true
  - name: TestFirstReference
    gate: true
    bundle: calico-crio
  - name: TestThirdReference
    gate: true
    bundle: docker-registry
  - name: TestRegistryIsKept
    bundle: docker-registry

  # Add-ons, manifests and charts
  - name: TestDayOne
    gate: true
    bundle: addons
    timeout: 20m
  - name: TestBGP
    bundle: metallb
    realTimes: true
    timeout: 20m
  - name: TestApplications
    gate: true
    bundle: addons
    timeout: 20m

  # Settings
  - name: TestSettings
    bundle: newest
  - name: TestSingleSignOn
    gate: true
    bundle: newest
  - name: TestBadChanges
    gate: true
    bundle: newest
  - name: TestClusterProof
    gate: true
    bundle: newest
  - name: TestPolicyProof
    bundle: newest
  - name: TestRollback
    bundle: newest
  - name: TestDashboard
    bundle: newest
    needs: [chromium]
  - name: TestBadSettings
    bundle: newest
    realTimes: true
  - name: TestScheduledUpdates
    bundle: newest
  - name: TestFifthReference
    bundle: docker
  - name: TestCPUAndMemory
    bundle: newest

  # Backups
  - name: TestBackups
    gate: true
    bundle: newest
    realTimes: true
  - name: TestLostControlPlane
    gate: true
    bundle: newest
  - name: TestLostCluster
    bundle: newest
  - name: TestSurvivors
    bundle: newest
  - name: TestLastResorts
    bundle: newest
    timeout: 20m
  - name: TestRestore
    gate: true
    bundle: newest
    realTimes: true

  # Certificates and keys
  - name: TestRenewal
    gate: true
    bundle: newest
  - name: TestUntouched
    weekly: true
    bundle: newest
  - name: TestRotation
    gate: true
    bundle: newest
    realTimes: true
  - name: TestRotationKilled
    bundle: newest
  - name: TestOwnCAs
    bundle: newest
  - name: TestEncryptionChanges
    bundle: newest
  - name: TestRotationRestored
    bundle: newest
  - name: TestBackupKeyRotation
    bundle: newest

  # Upgrades of Kubernetes and of Kubewright
  - name: TestUpgrade
    bundle: patches
    realTimes: true
    gate: true
  - name: TestUpgradeKilled
    bundle: patches
  - name: TestBrokenBundle
    bundle: newest
    realTimes: true
  - name: TestReleased
    gate: true
    bundle: newest
    realTimes: true
    timeout: 2h # its first run compiles the releases and their bundles
  - name: TestPatchReachesALateWorker
    bundle: newest
    timeout: 2h
  - name: TestDormantPolicies
    bundle: newest
    realTimes: true
    timeout: 2h
  - name: TestIntermediateReleases
    weekly: true
    bundle: newest
    timeout: 2h
  - name: TestReleasedCRIO
    bundle: crio
    timeout: 2h # its first run compiles the release and its bundle
  - name: TestMinorUpgrade
    gate: true
    bundle: older
    realTimes: true
  - name: TestTwoMinors
    bundle: oldest
    realTimes: true
  - name: TestCreateCandidate
    bundle: candidate
    realTimes: true # saves building the quick program for this test alone
  - name: TestUpgradeToCandidate
    bundle: candidate
    realTimes: true
  - name: TestDemo
    bundle: newest
    realTimes: true
  - name: TestDemoRefusesEarly
  - name: TestMachinesOnUbuntuInWSL2
  - name: TestDemoWithoutBuilding
    bundle: newest
    realTimes: true

  # Adoption
  - name: TestAdoptOneHost
    bundle: newest
    gate: true
  - name: TestAdoptOlderPatch
    bundle: patches
  - name: TestAdoptFirstReference
    bundle: calico-crio
  - name: TestAdoptThirdReference
    bundle: docker
  - name: TestAdoptionGuide
    bundle: older
    realTimes: true
    timeout: 90m
  - name: TestAdoptionKilled
    bundle: newest
    timeout: 2h
  - name: TestAdoptionRefusesOlderKubernetes
    bundle: older
    needs: [kubeadm]

  # Virtual machines
  - name: TestOtherControlGroups
    needs: [qemu]
  - name: TestVirtualHost
    bundle: newest
    needs: [qemu]
  - name: TestVirtualSELinux
    bundle: newest
    needs: [qemu]
  - name: TestVirtualIPIP
    bundle: calico
    needs: [qemu]
  - name: TestVirtualCilium
    bundle: helm
    needs: [qemu, cilium]
    realTimes: true # under emulation, Cilium needs longer to connect a Pod than the quick program waits
  - name: TestWireGuard
    bundle: newest
    needs: [qemu]
    realTimes: true # it measures the interruption of a switch
    timeout: 2h
  - name: TestWireGuardNodes
    bundle: newest
    needs: [qemu]
    realTimes: true # emulated nodes are too slow for the quick program
    timeout: 2h
  - name: TestWireGuardSwitchBack
    bundle: newest
    needs: [qemu]
    realTimes: true # it measures the interruption of a switch
    timeout: 2h
  - name: TestVirtualNode
    bundle: newest
    needs: [qemu]
  - name: TestLikeDebian
    bundle: newest
    needs: [debian-disk]
    realTimes: true
  - name: TestLikeUbuntu
    bundle: docker
    needs: [ubuntu-disk]
    realTimes: true
  - name: TestLikeRocky
    gate: true
    bundle: newest
    needs: [rocky-disk]
    realTimes: true
  - name: TestArm64Boots
    needs: [qemu-arm64]
  - name: TestArm64Worker
    bundle: arm64
    needs: [qemu-arm64]
    timeout: 90m
  - name: TestVirtualCRIO
    bundle: crio
    needs: [qemu]
