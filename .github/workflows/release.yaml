# Publishes a release when a version tag is pushed.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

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
      - name: Check that the program reports the tag
        run: |
          version=$(bin/release/linux/amd64/kubewright version --output json | jq -r .version)
          if [ "$version" != "$GITHUB_REF_NAME" ]; then
            echo "the program reports $version, but the tag is $GITHUB_REF_NAME" >&2
            exit 1
          fi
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
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - name: Pull every supported Kubernetes version from upstream
        run: |
          tar -xzf dist/kubewright_*_"$PROGRAM".tar.gz kubewright
          versions=$(./kubewright version --output json | jq -er '.kubernetes[]')
          for version in $versions; do
            ./kubewright bundle pull --kubernetes "$version" --platform "$PLATFORM" \
              --with calico,helm,local-storage,metallb,registry,traefik
          done
          ./kubewright bundle verify

  publish:
    needs: [check, weekly, pull]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with: {name: dist, path: dist}
      - name: Publish the release
        working-directory: dist
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          sha256sum --check --strict SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$PRERELEASE" --title "$GITHUB_REF_NAME" \
            --notes "See https://github.com/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md" ./*
