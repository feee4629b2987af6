# The long tests. `make test-status`, `make test-stale` and `make test-long` read this file, and record their results
# in passed.tsv. See docs/development/long-tests.md.

# Shell commands that prepare a test. Each runs at most once in a run, and does not count as the test's time.
setups:
  # Every end-to-end test needs the first of these, and one of the two programs.
  e2e: >-
    make test-packages &&
    CGO_ENABLED=0 go test -c -trimpath -gcflags=all=-dwarf=false -vet=off -o bin/e2e.test ./test/e2e
  program: make build
  quick-program: make build-quick

  bundles: make bundles
  addons: make bundles WITH=helm,local-storage,metallb,traefik
  calico: make bundles WITH=calico
  crio: make bundles WITH=cri-o
  docker: make bundles WITH=docker
  calico-crio: make bundles WITH=calico,cri-o
  crio-docker: make bundles WITH=cri-o,docker
  helm: make bundles WITH=helm
  docker-registry: make bundles WITH=docker,registry
  older: make bundles && bin/kubewright bundle build --kubernetes v1.36.8
  oldest: make bundles && for v in v1.36.8 v1.35.12; do bin/kubewright bundle build --kubernetes $v; done
  musl: hack/install-packages.sh musl-tools
  qemu: hack/install-packages.sh qemu-system-x86
  qemu-arm64: hack/install-packages.sh qemu-system-arm qemu-user-static
  cross-tools: hack/install-packages.sh gcc-aarch64-linux-gnu libc6-dev-arm64-cross pkg-config qemu-user-static
  # The arm64 bundle has its own store, because other tests and older releases expect one platform in the default one.
  arm64: >-
    hack/install-packages.sh gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user-static && make bundles &&
    bin/kubewright bundle build --platform linux/arm64
    --store "${XDG_DATA_HOME:-$HOME/.local/share}/kubewright/bundles-arm64"
  qemu-aarch64: hack/install-packages.sh qemu-user-static
  minio: micromamba create -y -q -p "$PWD/bin/minio" -c conda-forge minio-server
  rpm: hack/install-packages.sh rpm
  release: make release TARGETS="linux/amd64 linux/arm64"

# Names for sets of paths, for use in covers.
areas:
  all: [api, cmd, internal, distro, go.mod]
  agent: [cmd, internal/client/agent, internal/host/command, internal/host/gather, internal/host/lock,
    internal/host/owned, internal/host/server]
  engine: [internal/engine, internal/operation, internal/inspect, internal/component/all, internal/component/shared,
    internal/cluster, internal/client/agent, internal/host/gather, internal/host/server]
  bundle: [internal/bundle, distro]
  release: [Makefile, go.mod, cmd, tools/release, tools/embedagents, tools/nfpm, internal/client/agent]
  hosts: [internal/component/hostprep, internal/component/timesync, internal/component/mounts, internal/resource/files,
    internal/resource/kernel, internal/resource/systemd, internal/resource/ospackage, internal/client/agent,
    internal/host/gather, internal/host/owned, internal/host/server]
  nodes: [internal/component/kubelet, internal/component/node, internal/component/leave, internal/resource/kubeapi,
    internal/resource/kubenode, internal/resource/workload, internal/resource/keyrotation, internal/client/kube]
  etcd: [internal/component/etcd, internal/component/controlplane, internal/resource/etcdmember,
    internal/resource/mount, internal/client/etcd, distro/etcd]
  endpoint: [internal/component/loadbalancer]
  network: [internal/component/network, internal/component/kubeproxy, internal/component/addon, distro/calico,
    distro/flannel, distro/coredns]
  ipv6: [internal/component/network, internal/component/kubeproxy, internal/component/addon,
    internal/component/hostprep, internal/component/loadbalancer, internal/resource/kernel, internal/inspect/status,
    internal/machines, distro/calico, distro/flannel, test/e2e/ipv6_test.go, test/e2e/ipv6cluster_test.go,
    test/e2e/ipv6checks_test.go, test/e2e/routeradverts_test.go]
  applications: [internal/component/addon, internal/component/charts, internal/component/manifests,
    internal/resource/addon, internal/resource/helm, internal/resource/manifest, internal/resource/kubeapi,
    internal/resource/workload, internal/resource/container, internal/cluster/application, internal/bundle/content,
    distro/helm, distro/local-storage, distro/metallb, distro/traefik, test/e2e/addons_test.go,
    test/e2e/origins_test.go, test/e2e/tutorial_test.go, test/e2e/testdata/greeter]
  runtime: [internal/component/runtime, internal/resource/container, distro/containerd, distro/cri-o, distro/docker]
  registry: [internal/host/registry, internal/component/registry, internal/component/loadbalancer, distro/registry,
    internal/host/command]
  backup: [internal/host/backup, internal/component/backups, internal/host/command, internal/engine,
    internal/operation, internal/cluster/keyring]
  renewal: [internal/host/renewal, internal/component/renewals, internal/cluster/pki, internal/resource/credential,
    internal/host/command, internal/cluster/timing]
  keys: [internal/cluster/rotation, internal/cluster/pki, internal/cluster/keyring, internal/component/authority,
    internal/resource/credential, internal/engine, internal/operation]

# name       a function in test/e2e, or any name if run is set
# run        a shell command, for a test that is not in test/e2e
# needs      setups
# covers     files, directories and areas; the test is stale after a change to one of them
# realTimes  use the released timings, because the test counts failed requests or depends on the 12-second hold
# timeout    default: 1h
tests:
  # Without machines
  - name: race
    run: >-
      go test -race -count=3 -timeout 110m -skip '^(TestFailures|TestSimulation|TestUpgradeOfFleets)$'
      ./api/... ./cmd/... ./internal/... ./test/repository ./tools/...
    covers: [all]
    timeout: 2h
  # Each of these runs the scheduler thousands of times, so one pass is enough.
  - name: race-explorations
    run: >-
      go test -race -count=1 -timeout 110m -run '^(TestFailures|TestSimulation|TestUpgradeOfFleets)$'
      ./internal/operation ./internal/component/all
    covers: [engine, internal/component]
    timeout: 2h
  - name: simulation
    run: >-
      go test -count=1 -timeout 60m -run TestSimulation ./internal/operation -fleets=10000 &&
      go test -count=1 -timeout 60m -run TestUpgradeOfFleets ./internal/component/all -upgrades=10000
    covers: [engine]
  - name: failures
    run: go test -count=1 -timeout 60m -run TestFailures ./internal/operation -exhaustive
    covers: [engine, internal/component]
  # The benchmark fails if 5,000 hosts need too much memory.
  - name: fleet-memory
    run: go test -count=1 -timeout 30m -run '^$' -bench BenchmarkScale -benchtime 1x ./internal/operation
    covers: [engine, internal/component/hostprep, internal/component/runtime]
  - name: fuzz
    run: hack/fuzz.sh 1m
    covers: [all, hack/fuzz.sh, test/long, tools/pictures]
  - name: calico-release
    run: go test -count=1 -tags=programs ./internal/component/network -run TestBundledRelease
    needs: [calico]
    covers: [network]
  - name: add-on-releases
    run: go test -count=1 -tags=programs ./internal/component/shared/addons -run TestUpstream
    covers: [internal/component/addon, internal/component/shared/addons, distro]
  - name: add-on-objects
    run: hack/with-programs.sh ./internal/component/all -run TestAddonsWithAPIServer
    needs: [bundles]
    covers: [internal/component/addon, internal/component/shared/addons, internal/resource/addon,
      internal/resource/kubeapi]
  - name: cross-build
    run: go test -count=1 -tags=programs ./internal/bundle/build -run TestCrossBuild
    needs: [cross-tools]
    covers: [internal/bundle/build]
  - name: debian-packages
    run: go test -count=1 -timeout 30m -tags=programs ./internal/bundle/build -run TestRealDebian
    covers: [internal/bundle/build, internal/bundle/debian, distro]
  - name: reencryption
    run: hack/with-programs.sh ./internal/resource/keyrotation -run TestRewritten
    needs: [bundles]
    covers: [internal/resource/kubeapi, internal/resource/keyrotation]
  - name: manifests-api
    run: hack/with-programs.sh ./internal/component/manifests -run TestRealAPIServer
    needs: [bundles]
    covers: [internal/client/kube, internal/resource/kubeapi, internal/resource/manifest, internal/resource/workload,
      internal/component/manifests]
  - name: helm
    run: hack/with-programs.sh ./internal/resource/helm -run 'TestRealHelm|TestSubchartsMatchHelm'
    needs: [helm]
    covers: [internal/resource/helm, internal/resource/kubeapi]
  - name: registry-programs
    run: hack/with-programs.sh -race ./internal/host/registry
    needs: [docker-registry]
    covers: [registry]
  - name: minio
    run: go test -count=1 -tags=programs ./internal/host/backup -run TestMinIO -minio "$PWD/bin/minio/bin/minio"
    needs: [minio]
    covers: [internal/host/backup, go.mod]

  # Local machines, SSH and packages
  - name: TestMachines
    covers: [internal/machines, test/e2e/machines_test.go, test/e2e/machineskill_test.go]
  - name: TestNothingLeaves
    covers: [internal/machines, test/e2e/isolation_test.go]
  - name: TestNothingLeavesIPv6
    covers: [internal/machines, test/e2e/isolation_test.go, test/e2e/machinesipv6_test.go]
  - name: TestMachinesIPv6
    covers: [internal/machines, test/e2e/machinesipv6_test.go, test/e2e/routeradverts_test.go]
  - name: TestMachinesDualStack
    covers: [internal/machines, test/e2e/machinesipv6_test.go, test/e2e/routeradverts_test.go]
  - name: TestTwoSets
    covers: [internal/machines, test/e2e/machines_test.go]
  - name: TestDiskIsFull
    covers: [internal/machines, test/e2e/machines_test.go]
  - name: TestKilled
    covers: [internal/machines, test/e2e/killed_test.go]
  - name: TestKilledSupervisor
    covers: [internal/machines, test/e2e/killed_test.go]
  - name: TestKilledBuild
    covers: [internal/machines, test/e2e/killed_test.go]
  - name: TestRefusals
    covers: [internal/machines, test/e2e/refusals_test.go]
  - name: TestSSH
    covers: [internal/client/ssh, test/e2e/ssh_test.go]
  - name: TestLikeSSH
    covers: [internal/client/ssh, test/e2e/sshconfig_test.go]
  - name: TestAuthorize
    covers: [internal/client/ssh, test/e2e/authorize_test.go]
  - name: TestLaunch
    covers: [internal/client/ssh, agent, test/e2e/launch_test.go]
  - name: TestPackagesReplace
    needs: [bundles]
    covers: [internal/resource/ospackage, internal/component/timesync, test/e2e/packages_test.go]
  - name: TestPackageManagers
    needs: [bundles]
    covers: [internal/resource/ospackage, internal/component/timesync, test/e2e/packagemanagers_test.go]

  # Bundles
  - name: TestBundles
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestBundleIsReadByOthers
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestImagesRunAsUpstreams
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestExportedBundle
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestBuildFailsWell
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestKilledBundle
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestBuildIsReproducible
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_test.go]
  - name: TestProgramsOnAMachine
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_machine_test.go]
  - name: TestPauseOnAMachine
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_machine_test.go]
  - name: TestPackagesOnAMachine
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_machine_test.go]
  - name: TestControlPlaneAnswers
    needs: [bundles]
    covers: [bundle, test/e2e/bundle_machine_test.go]
  - name: TestPulledBundle
    needs: [bundles]
    covers: [bundle, runtime, backup, internal/resource/files, internal/component/addon, test/e2e/pull_test.go]
  - name: TestPulledUpgrade
    needs: [older]
    covers: [bundle, backup, internal/cluster/upgrade, test/e2e/pull_test.go]

  # Releases and installation
  - name: TestMakeRelease
    needs: [rpm]
    covers: [release, test/e2e/dist_test.go]
  - name: TestArm64Workstation
    needs: [bundles, release, qemu-aarch64]
    covers: [release, engine, test/e2e/install_test.go]
  - name: TestDebianPackage
    needs: [bundles, release]
    covers: [release, bundle, test/e2e/install_test.go]
  - name: TestGoInstall
    needs: [bundles]
    covers: [agent, go.mod, test/e2e/install_test.go]

  # Hosts
  - name: TestDistributions
    needs: [bundles]
    covers: [hosts, endpoint, bundle, test/e2e/distributions_test.go]
  - name: TestHostServices
    needs: [bundles]
    covers: [hosts, endpoint, internal/component/network, test/e2e/hostservices_test.go]
  - name: TestPackagesBecomeImages
    needs: [bundles]
    covers: [hosts, endpoint, bundle, test/e2e/distributions_test.go]
    realTimes: true
  - name: TestPastIsTold
    needs: [bundles]
    covers: [hosts, runtime, test/e2e/past_test.go]
  - name: TestHostsWithAPast
    needs: [bundles]
    covers: [hosts, runtime, test/e2e/past_test.go]

  # Failures and changes of members
  - name: TestSafety
    needs: [bundles]
    covers: [engine, etcd, internal/component/leave, test/e2e/safety_test.go,
      test/e2e/onememberatatime_test.go, test/e2e/stale_test.go, test/e2e/unmounted_test.go]
    realTimes: true
  - name: TestMembersComeAndGo
    needs: [bundles]
    covers: [engine, etcd, internal/component/leave, internal/resource/container, test/e2e/members_test.go]
    realTimes: true
  - name: TestLostDataIsRewritten
    needs: [bundles]
    covers: [engine, etcd, internal/resource/container, test/e2e/lostdata_test.go]
  - name: TestEtcdMoves
    needs: [bundles]
    covers: [engine, etcd, internal/component/leave, test/e2e/etcdmoves_test.go]
    realTimes: true
  - name: TestMembersKilled
    needs: [bundles]
    covers: [engine, etcd, internal/component/leave, test/e2e/memberskilled_test.go, test/e2e/kills_test.go]
  - name: TestUnlucky
    needs: [bundles]
    covers: [engine, etcd, test/e2e/unlucky_test.go, test/e2e/kills_test.go]
  - name: TestDisturbed
    needs: [bundles]
    covers: [engine, etcd, test/e2e/unlucky_test.go]
  - name: TestChaos
    needs: [bundles]
    covers: [engine, etcd, test/e2e/chaos_test.go, test/e2e/kills_test.go]
  - name: TestFullEtcd
    needs: [bundles]
    covers: [etcd, test/e2e/fulletcd_test.go]
  - name: TestEtcdElection
    needs: [bundles]
    covers: [etcd, test/e2e/etcd_test.go]
  - name: TestEtcdLock
    needs: [bundles]
    covers: [etcd, test/e2e/etcd_test.go, test/e2e/etcdlock_test.go]
  - name: TestEtcdRollback
    needs: [bundles]
    covers: [etcd, test/e2e/stale_test.go]
  - name: TestEtcdWithUsers
    needs: [bundles]
    covers: [etcd, test/e2e/etcd_test.go]
  - name: TestHostTrouble
    needs: [bundles]
    covers: [engine, hosts, test/e2e/hosttrouble_test.go, test/e2e/doctor_test.go]
  - name: TestAPITrouble
    needs: [older]
    covers: [engine, nodes, network, internal/client/kube, internal/resource/kubeapi, internal/resource/workload,
      internal/cluster/upgrade, test/e2e/apitrouble_test.go]
  - name: TestReboot
    needs: [bundles]
    covers: [engine, nodes, etcd, endpoint, internal/resource/reboot, test/e2e/reboot_test.go, test/e2e/load_test.go]
    realTimes: true
  - name: TestNodeTrouble
    needs: [bundles]
    covers: [engine, nodes, network, test/e2e/sequence_test.go, test/e2e/podnetwork_test.go,
      test/e2e/nodeschanged_test.go, test/e2e/renamed_test.go]
  - name: TestControlLoops
    needs: [bundles]
    covers: [internal/inspect/status, internal/resource/kubehealth, internal/resource/workload, internal/client/kube,
      test/e2e/controlloops_test.go]
  - name: TestRepairs
    needs: [bundles]
    covers: [engine, etcd, endpoint, internal/component/kubelet, internal/resource/systemd, internal/resource/container,
      test/e2e/repairs_test.go]

  # Topologies and networks
  - name: TestEndpoint
    needs: [bundles]
    covers: [endpoint, test/e2e/endpoint_test.go]
    realTimes: true
  - name: TestEtcdClusters
    needs: [bundles]
    covers: [etcd, endpoint, test/e2e/shapes_test.go]
  - name: TestExternal
    needs: [bundles]
    covers: [etcd, endpoint, test/e2e/external_test.go]
  - name: TestFourthReference
    needs: [bundles]
    covers: [network, docs/examples/routed.yaml, test/e2e/shapes_test.go]
  - name: TestSecondReference
    needs: [calico]
    covers: [network, endpoint, docs/examples/standalone.yaml, test/e2e/shapes_test.go]
  - name: TestNodeServices
    needs: [bundles, musl]
    covers: [network, internal/component/monitoring, docs/monitoring, test/e2e/nodeservices_test.go,
      test/e2e/dnscache_test.go, test/e2e/monitoring_test.go]
  - name: TestCalico
    needs: [calico]
    covers: [network, test/e2e/calico_test.go, test/e2e/subnets_test.go]
    realTimes: true
  - name: TestCalicoIsKept
    needs: [calico]
    covers: [network, test/e2e/calico_test.go]
  - name: TestCalicoManifest
    needs: [calico]
    covers: [network, test/e2e/calico_test.go]
  - name: TestPolicy
    needs: [calico]
    covers: [network, test/e2e/calico_test.go, test/e2e/subnets_test.go]
    realTimes: true
  - name: TestOwnPlugin
    needs: [calico]
    covers: [network, test/e2e/ownplugin_test.go]
  - name: TestUpstreamNetwork
    needs: [calico]
    covers: [network, test/e2e/upstream_test.go, test/e2e/upstreambuild_test.go, test/upstream]
  - name: TestUpstreamDualStack
    needs: [bundles]
    covers: [ipv6, test/e2e/upstream_test.go, test/e2e/upstreambuild_test.go, test/upstream]
    timeout: 30m
  - name: TestConformance
    needs: [bundles]
    covers: [all, test/e2e/conformance_test.go, test/e2e/conformanceimages_test.go, test/e2e/upstreambuild_test.go,
      test/e2e/testdata/conformance-layers.sh, test/upstream]
    timeout: 2h
  - name: TestIPv4First
    needs: [addons]
    covers: [ipv6, distro/metallb]
    timeout: 20m
  - name: TestIPv6First
    needs: [calico]
    covers: [ipv6]
    timeout: 20m
  - name: TestIPv6Only
    needs: [docker-registry]
    covers: [ipv6, etcd, registry, backup]
    timeout: 20m

  # Container runtimes and the registry
  - name: TestRuntime
    needs: [bundles]
    covers: [runtime, test/e2e/runtime_test.go]
  - name: TestNodeState
    needs: [bundles]
    covers: [runtime, network, nodes, internal/inspect/status, test/e2e/nodestate_test.go]
  - name: TestDocker
    needs: [docker]
    covers: [runtime, test/e2e/docker_test.go]
  - name: TestExternalDocker
    needs: [docker]
    covers: [runtime, test/e2e/dockerexternal_test.go, test/e2e/docker_test.go]
  - name: TestLeavingOwnDocker
    needs: [docker]
    covers: [runtime, test/e2e/dockerexternal_test.go]
  - name: TestRuntimeChange
    needs: [crio-docker]
    covers: [runtime, nodes, test/e2e/runtimechange_test.go]
    realTimes: true
  - name: TestFirstReference
    needs: [calico-crio]
    covers: [runtime, docs/examples/large.yaml, test/e2e/crio_test.go]
  - name: TestThirdReference
    needs: [docker-registry]
    covers: [registry, docs/examples/docker.yaml, test/e2e/registry_test.go]
  - name: TestRegistryIsKept
    needs: [docker-registry]
    covers: [registry, test/e2e/registry_test.go]

  # Add-ons, manifests and charts
  - name: TestDayOne
    needs: [addons]
    covers: [applications, internal/bundle, internal/resource/kubenode, docs/first-application.md,
      test/e2e/dayone_test.go]
    timeout: 20m
  - name: TestApplications
    needs: [addons]
    covers: [applications, engine, docs/first-application.md, test/e2e/applications_test.go, test/e2e/charts_test.go]
    timeout: 20m

  # Settings
  - name: TestSettings
    needs: [bundles]
    covers: [internal/component/controlplane, internal/resource/staticpod, nodes, test/e2e/settings_test.go,
      internal/component/hostprep/limits.go, internal/cluster/ulimits.go, internal/component/addon/dns/replicas.go]
  - name: TestSingleSignOn
    needs: [bundles]
    covers: [internal/component/controlplane, internal/resource/staticpod, nodes, test/e2e/sso_test.go]
  - name: TestBadSettings
    needs: [bundles]
    covers: [engine, internal/component, test/e2e/badsettings_test.go]
    realTimes: true
  - name: TestFifthReference
    needs: [bundles]
    covers: [nodes, docs/examples/reserved.yaml, test/e2e/reservations_test.go]
  - name: TestCPUAndMemory
    needs: [bundles]
    covers: [nodes, internal/resource/checkpoint, test/e2e/resourcemanagers_test.go]

  # Backups
  - name: TestBackups
    needs: [bundles]
    covers: [backup, etcd, test/e2e/backup_test.go, test/e2e/backup_forged_test.go, test/e2e/backupopen_test.go,
      internal/inspect/doctor]
  - name: TestRestore
    needs: [bundles]
    covers: [backup, etcd, test/e2e/backup_test.go, test/e2e/sequence_test.go, test/e2e/backup_forged_test.go]

  # Certificates and keys
  - name: TestRenewal
    needs: [bundles]
    covers: [renewal, test/e2e/renewal_test.go]
  - name: TestUntouched
    needs: [bundles]
    covers: [renewal, test/e2e/renewal_test.go]
  - name: TestRotation
    needs: [bundles]
    covers: [keys, test/e2e/rotation_test.go, test/e2e/doctor_test.go]
    realTimes: true
  - name: TestRotationKilled
    needs: [bundles]
    covers: [keys, test/e2e/rotation_test.go]
  - name: TestOwnCAs
    needs: [bundles]
    covers: [keys, test/e2e/ownkeys_test.go]
  - name: TestEncryptionChanges
    needs: [bundles]
    covers: [keys, test/e2e/ownkeys_test.go]
  - name: TestSingleKeys
    needs: [bundles]
    covers: [keys, test/e2e/ownkeys_test.go, test/e2e/sequence_test.go]
  - name: TestRotationRestored
    needs: [bundles]
    covers: [keys, backup, test/e2e/rotation_test.go]

  # Upgrades of Kubernetes and of Kubewright
  - name: TestUpgrade
    needs: [bundles]
    covers: [all, test/e2e/upgrade_test.go]
    realTimes: true
  - name: TestUpgradeKilled
    needs: [bundles]
    covers: [all, test/e2e/upgrade_test.go, test/e2e/kills_test.go]
  - name: TestBrokenBundle
    needs: [bundles]
    covers: [all, test/e2e/brokenbundle_test.go]
    realTimes: true
  - name: TestReleased
    needs: [bundles]
    covers: [all, test/e2e/released_test.go]
  - name: TestOlderKubernetes
    needs: [older]
    covers: [all, test/e2e/older_test.go]
  - name: TestMinorUpgrade
    needs: [older]
    covers: [all, test/e2e/minor_test.go]
    realTimes: true
  - name: TestTwoMinors
    needs: [oldest]
    covers: [all, test/e2e/minor_test.go]
    realTimes: true
  - name: TestDemo
    needs: [bundles]
    covers: [all, hack/demo.sh, test/e2e/demo_test.go]
    realTimes: true

  # Virtual machines
  - name: TestOtherControlGroups
    needs: [qemu]
    covers: [internal/machines, test/e2e/vm-run.sh, test/e2e/vm_test.go]
  - name: TestVirtualHost
    needs: [bundles, qemu]
    covers: [hosts, test/e2e/vm-run.sh, test/e2e/ownkernel_test.go, test/e2e/vm_test.go]
  - name: TestVirtualSELinux
    needs: [bundles, qemu]
    covers: [hosts, runtime, test/e2e/vm-run.sh, test/e2e/ownkernel_test.go, test/e2e/ownselinux_test.go,
      test/e2e/vm_test.go]
  - name: TestVirtualIPIP
    needs: [calico, qemu]
    covers: [distro/calico, distro/debian-12-calico.yaml, test/e2e/vm-run.sh, test/e2e/ownipip_test.go,
      test/e2e/vm_test.go]
  - name: TestVirtualNode
    needs: [bundles, qemu]
    covers: [hosts, nodes, test/e2e/vm-run.sh, test/e2e/virtualnode_test.go]
  - name: TestArm64Boots
    needs: [qemu-arm64]
    covers: [test/e2e/vm-run.sh, test/e2e/virtualnode_test.go, test/e2e/virtualarm64_test.go]
  - name: TestArm64Worker
    needs: [arm64, qemu-arm64]
    covers: [agent, engine, bundle, hosts, nodes, test/e2e/vm-run.sh, test/e2e/virtualnode_test.go,
      test/e2e/virtualarm64_test.go]
    timeout: 90m
  - name: TestVirtualCRIO
    needs: [crio, qemu]
    covers: [runtime, test/e2e/vm-run.sh, test/e2e/virtualcrio_test.go]
