// Package hostrange abbreviates lists of host names and merges messages about many hosts. It does not depend on
// the cluster model.
package hostrange

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
)

const (
	shortestRange = 3 // "m1, m2" is easier to read than "m[1-2]"
	maxDigits     = 9 // the cluster file rejects longer numbers in a range
)

// Format returns the names in the range syntax of the cluster file: "m1, m[4-50]".
func Format(names []string) string { return strings.Join(Ranges(names), ", ") }

// Ranges returns the items that Format joins. Each name appears once. Names that differ only in a number are sorted by
// it; otherwise the order is kept.
func Ranges(names []string) (ranges []string) {
	for _, series := range group(names) {
		for len(series) > 0 {
			// Take the run of consecutive numbers at the start, padded to the width of the first.
			first := series[0]
			runLength := 1
			for runLength < len(series) &&
				series[runLength].digits == fmt.Sprintf("%0*d", len(first.digits), first.value+runLength) {
				runLength++
			}
			numbers := "[" + first.digits + "-" + series[runLength-1].digits + "]"
			if runLength < shortestRange { // too short for a range, so write only the first name
				numbers = first.digits
				runLength = 1
			}
			ranges = append(ranges, first.prefix+numbers+first.suffix)
			series = series[runLength:]
		}
	}
	return ranges
}

// pattern is the text around a number in a name.
type pattern struct {
	prefix, suffix string
	hasNumber      bool
}

// numbered is a name that is split at one of its numbers.
type numbered struct {
	pattern
	digits string
	value  int
}

// group splits each name at one of its numbers, and returns a series for each pattern of text around that number. A
// series is sorted and has no duplicates. A name with several numbers gets the pattern that most names share.
func group(names []string) (all [][]numbered) {
	namesPerPattern := map[pattern]int{}
	for _, name := range names {
		for _, n := range splits(name) {
			namesPerPattern[n.pattern]++
		}
	}

	splitAtCommonestPattern := func(name string) numbered {
		best := numbered{pattern: pattern{prefix: name}} // for a name without a number
		for _, n := range splits(name) {
			if namesPerPattern[n.pattern] >= namesPerPattern[best.pattern] {
				best = n
			}
		}
		return best
	}
	splitNames := lists.Map(names, splitAtCommonestPattern)

	all = lists.Group(splitNames, func(n numbered) pattern { return n.pattern })
	for i, series := range all {
		// Sort by width first, so that padded numbers such as 01 and 02 are not mixed with 1 and 2.
		slices.SortFunc(series, func(a, b numbered) int { return cmp.Or(len(a.digits)-len(b.digits), a.value-b.value) })
		all[i] = slices.Compact(series)
	}
	return all
}

// splits returns the name once for each number in it.
func splits(name string) (all []numbered) {
	for start := 0; start < len(name); start++ {
		rest := strings.TrimLeft(name[start:], "0123456789")
		digits := name[start : len(name)-len(rest)]
		if value, err := strconv.Atoi(digits); err == nil && len(digits) <= maxDigits {
			all = append(all, numbered{pattern{name[:start], rest, true}, digits, value})
		}
		start += len(digits)
	}
	return all
}
