# Runs govulncheck and the release gate, and creates a cluster from upstream's real downloads. The release workflow
# calls it too.
name: weekly

on:
  schedule:
    - cron: "17 2 * * 1"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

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

  gate:
    runs-on: ubuntu-24.04
    # Local test machines need Debian 12, cgroups and loop devices. Their disks and Go's caches need the space in /mnt.
    container:
      image: golang:1.26-bookworm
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
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: make test-e2e
      - name: Run the whole gate, whatever the committed record says
        run: |
          rm test/passed.tsv
          make test-gate
      - uses: actions/upload-artifact@v5
        if: always()
        with:
          name: gate-logs
          path: |
            bin/long
            bin/journals
            test/passed.tsv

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
      - name: Pull every component from upstream
        run: |
          bin/kubewright bundle pull --with calico,helm,local-storage,metallb,registry,traefik
          bin/kubewright bundle verify
          bin/kubewright bundle scan
      - name: Remove the runner's container runtime, and allow SSH logins
        run: |
          sudo systemctl disable --now docker.socket docker.service containerd.service
          sudo apt-get update
          sudo apt-get purge --yes '?installed ?name(^docker-|^moby-|^containerd|^podman|^buildah)'
          sudo rm -rf /run/docker.sock /run/containerd /var/lib/containerd /etc/cni/net.d
          sudo apt-get install --yes openssh-server
          sudo systemctl start ssh
          chmod go-w ~
          install -d -m 700 ~/.ssh
          ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
          install -m 600 ~/.ssh/id_ed25519.pub ~/.ssh/authorized_keys
      - name: Create a cluster on the runner
        run: |
          address=$(hostname -I | cut -d ' ' -f 1)
          bin/kubewright init --name weekly --user "$USER" --key ~/.ssh/id_ed25519 "runner=$address"
          bin/kubewright apply --yes --accept-new-host-keys
          bin/kubewright plan --detailed-exitcode
          bin/kubewright status
      - name: Reach a Pod through a Service and DNS
        run: |
          bin/kubewright kubeconfig --merge
          image=registry.k8s.io/e2e-test-images/agnhost:2.53
          kubectl run web --image "$image" --port 8080 --expose -- netexec
          kubectl create job client --image "$image" -- /agnhost connect --timeout 10s web:8080
          kubectl wait --for condition=Complete --timeout 5m job/client
      - if: failure()
        run: bin/kubewright doctor
