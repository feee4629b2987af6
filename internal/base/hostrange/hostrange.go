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
			first := series[0]
			n := 1
			for n < len(series) && series[n].digits == fmt.Sprintf("%0*d", len(first.digits), first.value+n) {
				n++
			}
			middle := "[" + first.digits + "-" + series[n-1].digits + "]"
			if n < shortestRange {
				middle = first.digits
				n = 1
			}
			ranges = append(ranges, first.prefix+middle+first.suffix)
			series = series[n:]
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

// group returns a sorted series for each pattern. A name with several numbers gets the pattern that most names share.
func group(names []string) (all [][]numbered) {
	shared := map[pattern]int{}
	for _, name := range names {
		for _, n := range splits(name) {
			shared[n.pattern]++
		}
	}

	all = lists.Group(lists.Map(names, func(name string) numbered {
		best := numbered{pattern: pattern{prefix: name}}
		for _, n := range splits(name) {
			if shared[n.pattern] >= shared[best.pattern] {
				best = n
			}
		}
		return best
	}), func(n numbered) pattern { return n.pattern })
	for i, series := range all {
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
