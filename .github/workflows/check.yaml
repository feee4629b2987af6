# Lints and runs the unit tests for each pull request. The release workflow calls it too.
name: check

on:
  pull_request:
  push:
    branches: [main] # fills the cache that pull requests start from
  workflow_call:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - run: make lint test
