#!/bin/bash
# Pulls every supported Kubernetes version and every offered patch for PLATFORM, such as linux/arm64, with the archive
# in dist for PROGRAM, such as darwin_arm64.
. hack/ci/common.bash || exit

tar -xzf dist/kubewright_*_"$PROGRAM".tar.gz kubewright
versions=$(./kubewright version --output json | jq -er '.kubernetes[], .newerPatches[]?')
for version in $versions; do
	# In place of a release candidate, users pull its release.
	pull_all ./kubewright --kubernetes "${version%-rc.*}" --platform "$PLATFORM"
done
./kubewright bundle verify
