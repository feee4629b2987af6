package v1alpha1

import (
	"cmp"
	"fmt"
	"time"
)

var (
	// durationField matches the paths of the fields that accept days.
	durationField = lazyRegexp(`^(rollout\.(\w+Timeout|canaryPause)|certificates\.(v|authorityV)alidity|` +
		`upgrade\.soak|etcd\.compactionRetention|(charts|manifests)\[\d+\]\.timeout)$`)
	// leadingDays allows five digits, which cannot overflow a time.Duration.
	leadingDays = lazyRegexp(`^(\d{1,5}(?:\.\d+)?)d(\d.*)?$`)
)

// daysToHours rewrites a duration such as 1d12h for time.ParseDuration, which Kubernetes, etcd and the users of this
// package call. It returns any other text unchanged.
func daysToHours(text string) string {
	m := leadingDays().FindStringSubmatch(text)
	if m == nil {
		return text
	}
	hourPerDay, _ := time.ParseDuration(m[1] + "h") // the pattern ensures a number
	rest, err := time.ParseDuration(cmp.Or(m[2], "0"))
	if total := 24*hourPerDay + rest; err == nil && total >= 0 {
		return shortDuration(total)
	}
	return text
}

// duration parses a duration between low and high. On failure, it records a problem and returns false.
func (v *validation) duration(field, value string, low, high time.Duration) (time.Duration, bool) {
	want := fmt.Sprintf("a duration from %s to %s", shortDuration(low), shortDuration(high))
	switch t, err := time.ParseDuration(value); {
	case err != nil:
		v.reject(field, want+", with the units d, h, m or s and no spaces, such as 1h30m",
			"%q is not a duration", value)
	case t < low || t > high:
		v.reject(field, want, "%s is out of range", value)
	default:
		return t, true
	}
	return 0, false
}

// shortDuration formats a duration in whole hours or minutes if possible, such as "8h".
func shortDuration(d time.Duration) string {
	switch {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}
