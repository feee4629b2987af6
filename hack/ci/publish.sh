#!/bin/bash
# Publishes the files in dist as the release GITHUB_REF_NAME of the repository GH_REPO.
. hack/ci/common.bash || exit

case $GITHUB_REF_NAME in
*-*) prerelease=true ;;
*) prerelease=false ;;
esac

cd dist || exit
sha256sum --check --strict SHA256SUMS
gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$prerelease" --title "$GITHUB_REF_NAME" \
	--notes "See https://github.com/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md" ./*
