package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// selectShard returns the tests of a shard such as "2/4", the second of four computers, including tests that have
// passed. It divides the tests by the durations in the committed record, because each computer rewrites its own copy
// of the record, and all computers must divide the tests in the same way. The tests keep their order.
func selectShard(ctx context.Context, repo repository, tests []assessment, shard string) ([]assessment, error) {
	before, after, _ := strings.Cut(shard, "/")
	number, _ := strconv.Atoi(before) // an invalid number is out of range
	count, _ := strconv.Atoi(after)
	if number < 1 || number > count || count > len(tests) {
		return nil, fmt.Errorf("SHARD is %q; use 2/4 for the second of four computers, and at most %d computers", shard,
			len(tests))
	}

	text, err := repo.git(ctx, "show", "HEAD:"+recordFile)
	if err != nil {
		return nil, err
	}
	committed, err := parseRecord(text)
	if err != nil {
		return nil, fmt.Errorf("the committed %s: %w", recordFile, err)
	}
	share := divide(tests, committed, count)[number-1]
	selected, _ := partition(tests, func(a assessment) bool {
		return slices.ContainsFunc(share, func(other assessment) bool { return other.Name == a.Name })
	})
	return selected, nil
}

// divide gives each test, the longest first, to the shard that has the least work so far. The result does not depend on
// the order of the tests.
func divide(tests []assessment, times record, count int) [][]assessment {
	expected := func(a assessment) time.Duration { return times.row(a.Name).expectedTime() }
	shards := make([][]assessment, count)
	totals := make([]time.Duration, count)
	for _, a := range slices.SortedFunc(slices.Values(tests), func(a, b assessment) int {
		return cmp.Or(cmp.Compare(expected(b), expected(a)), cmp.Compare(a.Name, b.Name))
	}) {
		i := slices.Index(totals, slices.Min(totals))
		shards[i] = append(shards[i], a)
		totals[i] += expected(a)
	}
	return shards
}
