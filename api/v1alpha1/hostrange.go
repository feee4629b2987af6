package v1alpha1

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// maxRange is the maximum number of hosts in a range.
const maxRange = 10_000

// maxRangeLength is the maximum length of a range as it is written. It fits the longest DNS name and two numbers.
const maxRangeLength = 300

var (
	rangeInBrackets = lazyRegexp(`^([^\[\]]*)\[([0-9]+)-([0-9]+)\]([^\[\]]*)$`)
	rangeOfIPs      = lazyRegexp(`^([0-9a-fA-F.:]+)-([0-9a-fA-F.:]+)$`)
)

// expand expands a range such as "worker[001-200]" or "192.0.2.[11-13]". If the first number has a leading zero, all
// numbers are padded to its width. A string without a range expands to itself.
func expand(s string) ([]string, error) {
	if !strings.ContainsAny(s, "[]") {
		return []string{s}, nil
	}
	m := rangeInBrackets().FindStringSubmatch(s)
	if m == nil {
		return nil, fmt.Errorf("%q is not a valid range", s)
	}
	prefix := m[1]
	firstDigits := m[2]
	lastDigits := m[3]
	suffix := m[4]

	from, errFrom := strconv.Atoi(firstDigits)
	to, errTo := strconv.Atoi(lastDigits)
	switch {
	case errFrom != nil || errTo != nil || len(firstDigits) > 9:
		return nil, fmt.Errorf("the numbers in %q are too large", s)
	case len(s) > maxRangeLength:
		return nil, fmt.Errorf("the range has %d characters, which is too long for a name or an address", len(s))
	case to < from:
		return nil, fmt.Errorf("the range %q ends before it begins", s)
	case to-from >= maxRange:
		return nil, fmt.Errorf("the range %q has more than %d entries", s, maxRange)
	}

	width := 0
	if strings.HasPrefix(firstDigits, "0") {
		width = len(firstDigits)
	}
	list := make([]string, 0, to-from+1)
	for i := from; i <= to; i++ {
		list = append(list, fmt.Sprintf("%s%0*d%s", prefix, width, i, suffix))
	}
	return list, nil
}

// expandAddress is like expand, but also accepts a pair of IP addresses, such as "10.0.0.200-10.0.1.30", which can span
// several subnets.
func expandAddress(s string) ([]string, error) {
	m := rangeOfIPs().FindStringSubmatch(s)
	if m == nil {
		return expand(s)
	}
	from, errFrom := netip.ParseAddr(m[1])
	to, errTo := netip.ParseAddr(m[2])
	// A DNS name with only hexadecimal digits, such as db-1, also matches the pattern for a pair of addresses.
	neitherIsAddress := errFrom != nil && errTo != nil
	hasLetter := strings.Trim(s, "0123456789.-") != ""
	if neitherIsAddress && dnsName().MatchString(s) && hasLetter {
		return []string{s}, nil
	}
	if errFrom != nil || errTo != nil || from.Is4() != to.Is4() {
		return nil, fmt.Errorf("%q is not a range between two addresses of the same IP family", s)
	}
	if to.Less(from) {
		return nil, fmt.Errorf("the range %q ends before it begins", s)
	}

	var list []string
	for a := from; a.IsValid() && !to.Less(a); a = a.Next() {
		if len(list) == maxRange {
			return nil, fmt.Errorf("the range %q has more than %d entries", s, maxRange)
		}
		list = append(list, a.String())
	}
	return list, nil
}

// Names expands a host name, which may be a range.
func Names(name string) ([]string, error) { return expand(name) }

// Addresses expands a host address, which may be a range.
func Addresses(address string) ([]string, error) { return expandAddress(address) }

// PartOfNames returns the subrange [i, j) of a name range, with indexes starting at 0. For example, [6, 20) of
// "worker[01-20]" is "worker[07-20]". A single name is returned without brackets.
func PartOfNames(name string, i, j int) (string, error) {
	list, err := expand(name)
	return formatSubrange(name, list, i, j), err
}

// PartOfAddresses is like PartOfNames, for an address range.
func PartOfAddresses(address string, i, j int) (string, error) {
	list, err := expandAddress(address)
	return formatSubrange(address, list, i, j), err
}

// formatSubrange returns list[i:j] in the syntax of s, the range that expands to list. It returns "" if the subrange is
// empty or out of bounds.
func formatSubrange(s string, list []string, i, j int) string {
	switch {
	case i < 0 || j > len(list) || i >= j:
		return ""
	case i == 0 && j == len(list):
		return s
	case i == j-1:
		return list[i]
	}

	if m := rangeInBrackets().FindStringSubmatch(s); m != nil {
		prefix := m[1]
		suffix := m[4]
		number := func(entry string) string { return entry[len(prefix) : len(entry)-len(suffix)] }
		return prefix + "[" + number(list[i]) + "-" + number(list[j-1]) + "]" + suffix
	}
	return list[i] + "-" + list[j-1] // s is a pair of IP addresses
}
