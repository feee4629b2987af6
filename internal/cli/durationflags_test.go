package cli

import (
	"testing"
	"time"
)

func TestDurationFlagsAcceptDays(t *testing.T) {
	c, _, err := newRoot(dependencies{}).Find([]string{"kubeconfig"})
	if err != nil {
		t.Fatal(err)
	}

	for text, want := range map[string]time.Duration{"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "60m": time.Hour} {
		err := c.ParseFlags([]string{"--ttl", text})
		if got, _ := c.Flags().GetDuration("ttl"); err != nil || got != want {
			t.Errorf("--ttl %s: got %s, %v; want %s", text, got, err, want)
		}
	}

	if err := c.ParseFlags([]string{"--ttl", "7 days"}); err == nil {
		t.Error(`--ttl accepted "7 days"`)
	}
}
