package measure

import (
	"encoding/hex"
	"net/netip"
	"testing"
)

func FuzzAdvertisedMAC(f *testing.F) {
	const header, target, mac = "8800000060000000", "fd000000000000000000000000000010", "0201020000000002"
	a := netip.MustParseAddr("fd00::10")
	for packet, want := range map[string]string{
		header + target + mac:                      "02:00:00:00:00:02",
		header + target + "0e01000000000000" + mac: "02:00:00:00:00:02", // after another option
		header + target + "0e00000000000000" + mac: "",                  // after an option of length 0
		header + target + "0eff000000000000":       "",
		header + target[:31] + "1" + mac:           "",
		"8700000000000000" + target + mac:          "", // a solicitation
		header:                                     "",
	} {
		b, err := hex.DecodeString(packet)
		if got := advertisedMAC(b, a).String(); err != nil || got != want {
			f.Errorf("%s: got %q and %v, want %q", packet, got, err, want)
		}
		f.Add(b)
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		if got := advertisedMAC(b, a); got != nil && len(got) != 6 {
			t.Errorf("got the MAC address %s", got)
		}
	})
}
