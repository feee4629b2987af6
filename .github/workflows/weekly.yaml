# Checks Kubewright and the pinned components for vulnerabilities, runs the release gate and the weekly tests, and
# creates a cluster from upstream's real downloads. The release workflow calls it too.
name: weekly

on:
  schedule:
    - cron: "17 2 * * 1"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

env:
  KUBEWRIGHT_DISPOSABLE_HOST: "yes" # GitHub deletes its runners; never use a self-hosted one

jobs:
  vulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - run: make vulncheck

  pins:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - run: make scan-pins

  # The image is the gate's, because the compilers' versions are part of a component's cache key.
  bundles:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm
      volumes:
        - /mnt/go:/go
    timeout-minutes: 240
    env:
      GOTOOLCHAIN: auto
      GOCACHE: /go/cache
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - run: hack/ci/gate.sh
        env:
          TARGET: test-bundles
      - uses: actions/upload-artifact@v5
        with: {name: bundles, path: bin/bundles.tar, compression-level: 0, retention-days: 7, if-no-files-found: error}

  # GitHub ends a job after six hours, which the whole gate and its bundles can exceed.
  gate:
    needs: bundles
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-e2e
          - test-gate SHARD=1/4
          - test-gate SHARD=2/4
          - test-gate SHARD=3/4
          - test-gate SHARD=4/4
          - test-weekly
    runs-on: ubuntu-24.04
    # Local test machines need Debian 12, cgroups and loop devices. Their disks and Go's caches need the space in /mnt.
    container:
      image: golang:1.27-bookworm
      options: --privileged --cgroupns=host --init
      volumes:
        - /dev:/dev
        - /lib/modules:/lib/modules:ro
        - /mnt/go:/go
        - /mnt/machines:/var/lib/kubewright-machines
        - /mnt/rootfs:/var/cache/kubewright
    timeout-minutes: 360
    env:
      GOTOOLCHAIN: auto
      GOCACHE: /go/cache
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false} # TestReleased builds earlier releases
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - uses: actions/download-artifact@v6
        with: {name: bundles, path: bin}
      - run: hack/ci/gate.sh
        if: matrix.target != 'test-weekly' || github.event_name != 'push' # a release does not wait for them
        env:
          TARGET: ${{ matrix.target }}
      - uses: actions/upload-artifact@v5
        if: always()
        with:
          name: gate-logs-${{ strategy.job-index }}
          path: |
            bin/long
            bin/journals
            test/passed.tsv

  # The tests only imitate Ubuntu, without its AppArmor and its newer systemd-nspawn.
  demo:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - run: hack/ci/demo.sh

  # The tests pull only from local servers, and use only Debian hosts.
  upstream:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - run: make build
      - run: hack/ci/prepare-runner.sh
      - run: hack/ci/pull-upstream.sh
      - run: hack/ci/create-cluster.sh
      - run: hack/ci/reach-pod.sh
        env:
          IMAGE: registry.k8s.io/e2e-test-images/agnhost:2.53
      - if: failure()
        run: bin/kubewright doctor
