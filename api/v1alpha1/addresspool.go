package v1alpha1

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// AddressRange is a range of IP addresses of one family. It includes First and Last.
type AddressRange struct{ First, Last netip.Addr }

// String returns "first-last", also for a single address. MetalLB accepts this form.
func (r AddressRange) String() string { return r.First.String() + "-" + r.Last.String() }

// Contains reports whether an address is in the range.
func (r AddressRange) Contains(a netip.Addr) bool { return r.overlaps(AddressRange{a, a}) }

// overlaps reports whether two ranges share an address. The zero range overlaps nothing.
func (r AddressRange) overlaps(o AddressRange) bool {
	// All IPv4 addresses sort before all IPv6 addresses, so ranges of different families never overlap.
	return r.First.IsValid() && o.First.IsValid() && r.First.Compare(o.Last) <= 0 && o.First.Compare(r.Last) <= 0
}

// AddressPool is a list of ranges that do not overlap.
type AddressPool []AddressRange

// Contains reports whether an address is in one of the pool's ranges.
func (p AddressPool) Contains(a netip.Addr) bool {
	return slices.ContainsFunc(p, func(r AddressRange) bool { return r.Contains(a) })
}

// Pool returns the ranges of Addresses, in their order. A CIDR includes its first and last address.
func (l ServiceLoadBalancer) Pool() AddressPool {
	var pool AddressPool
	for _, text := range l.Addresses {
		if r, err := parseAddressRange(text); err == nil { // validation reports errors
			pool = append(pool, r)
		}
	}
	return pool
}

// parseAddressRange parses a single address, two addresses with a hyphen between them, or a CIDR.
func parseAddressRange(text string) (AddressRange, error) {
	if p, err := netip.ParsePrefix(text); err == nil {
		if p != p.Masked() {
			return AddressRange{}, fmt.Errorf("%s has host bits set: its network is %s", p, p.Masked())
		}
		return rangeOf(p), nil
	}

	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, errFirst := netip.ParseAddr(strings.TrimSpace(from))
	last, errLast := netip.ParseAddr(strings.TrimSpace(to))
	switch {
	case errors.Join(errFirst, errLast) != nil || first.Zone() != "" || last.Zone() != "":
		return AddressRange{}, fmt.Errorf("%q is invalid", text)
	case first.Is4() != last.Is4():
		return AddressRange{}, fmt.Errorf("%s mixes IPv4 and IPv6", text)
	case last.Less(first):
		return AddressRange{}, fmt.Errorf("%s ends before it starts", text)
	}
	return AddressRange{first, last}, nil
}

// rangeOf returns all addresses of a valid CIDR.
func rangeOf(p netip.Prefix) AddressRange {
	first := p.Masked().Addr()
	octets := first.AsSlice()
	for bit := p.Bits(); bit < first.BitLen(); bit++ {
		octets[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(octets) // the length is that of an address
	return AddressRange{first, last}
}
