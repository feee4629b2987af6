#!/bin/bash
# Pulls and scans the newest bundle. SCAN_FLAGS can name a vulnerability database.
. hack/ci/common.bash || exit

pull_all bin/kubewright
bin/kubewright bundle verify
# shellcheck disable=SC2086 # a list of words
bin/kubewright bundle scan ${SCAN_FLAGS:-}
