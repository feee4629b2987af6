#!/bin/sh
# Runs every fuzz target for the given time, such as 1m, and fails if any of them fails.
set -eu
status=0
for file in $(git grep -l '^func Fuzz' -- '*_test.go'); do
	for target in $(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\).*/\1/p' "$file"); do
		go test -run='^$' -fuzz="^$target\$" -fuzztime="$1" -fuzzminimizetime=10x "./$(dirname "$file")" || status=1
	done
done
# The runner deletes its clone, so print the inputs that failed.
git ls-files --others --exclude-standard -- '*/testdata/fuzz/*' | xargs -r tail -v -n +1
exit $status
