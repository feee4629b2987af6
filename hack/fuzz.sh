#!/bin/sh
# Runs every fuzz target for the given time, such as 1m, and fails if any of them fails.
set -eu
duration=$1

fuzz() {
	result=0
	output=$(go test -v -run='^$' -fuzz="^$2\$" -fuzztime="$duration" -fuzzminimizetime=10x "./$1" 2>&1) || result=$?
	printf '%s\n' "$output"
	return $result
}

# Before Go 1.27, the end of -fuzztime is sometimes reported as a failure: https://go.dev/issue/75804. Such a run is
# repeated once. An error from the target itself starts with a file name, and does not match.
ended_by_deadline() {
	printf '%s\n' "$output" | grep -qx '    context deadline exceeded'
}

status=0
for file in $(git grep -l '^func Fuzz' -- '*_test.go'); do
	for target in $(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\).*/\1/p' "$file"); do
		fuzz "${file%/*}" "$target" || { ended_by_deadline && fuzz "${file%/*}" "$target"; } || status=1
	done
done
# The runner deletes its clone, so print the inputs that failed.
git ls-files --others --exclude-standard -- '*/testdata/fuzz/*' | xargs -r tail -v -n +1
exit $status
