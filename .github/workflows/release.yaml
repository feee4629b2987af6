# Publishes a release when a version tag is pushed.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  KUBEWRIGHT_DISPOSABLE_HOST: "yes" # GitHub deletes its runners; never use a self-hosted one

jobs:
  check:
    uses: ./.github/workflows/check.yaml

  weekly:
    uses: ./.github/workflows/weekly.yaml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod, cache: false}
      - run: make release
      - run: hack/ci/check-tag.sh
      - uses: actions/upload-artifact@v5
        with: {name: dist, path: dist, if-no-files-found: error}

  # The tests pull only from local servers. This job proves that upstream has published and signed every file and image
  # that the release files in distro name, for each platform. It runs the programs that users download.
  pull:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: ubuntu-24.04, program: linux_amd64, platform: linux/amd64}
          - {runner: macos-15, program: darwin_arm64, platform: linux/arm64}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      PROGRAM: ${{ matrix.program }}
      PLATFORM: ${{ matrix.platform }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - run: hack/ci/pull-versions.sh

  publish:
    needs: [check, weekly, pull]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - run: hack/ci/publish.sh
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
