#!/bin/bash
# Checks that the program from "make release" reports the tag GITHUB_REF_NAME.
. hack/ci/common.bash || exit

version=$(bin/release/linux/amd64/kubewright version --output json | jq -r .version)
[ "$version" = "$GITHUB_REF_NAME" ] || fail "the program reports $version, but the tag is $GITHUB_REF_NAME"
