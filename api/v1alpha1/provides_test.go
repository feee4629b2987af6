package v1alpha1

import "testing"

func FuzzParsePortRange(f *testing.F) {
	f.Add("8472/udp")
	f.Add("9-70000/tcp")
	f.Fuzz(func(t *testing.T, text string) {
		if r, valid := ParsePortRange(text); valid && (r.First < 1 || r.Last < r.First || r.Last > 65535) {
			t.Errorf("%q is accepted as %+v", text, r)
		}
	})
}
