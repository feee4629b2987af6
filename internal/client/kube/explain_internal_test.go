package kube

import (
	"testing"
)

func TestQuotesOmitAnErrorThatIsOnlyWrappedDifferently(t *testing.T) {
	const cause = "failed to resolve reference: dial tcp 192.0.2.1:443: i/o timeout"
	const why = "ErrImagePull: " + cause
	for message, quoted := range map[string]bool{
		`Failed to pull image "web": ` + cause:  false,
		"Error: ErrImagePull":                   false,
		"MountVolume.SetUp failed: i/o timeout": true,
	} {
		if got := (Quotes{{message: message}}).AppendTo(why); (got != why) != quoted {
			t.Errorf("AppendTo(%q) with the event %q = %q; want it quoted: %t", why, message, got, quoted)
		}
	}
}
