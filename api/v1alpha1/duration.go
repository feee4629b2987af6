package v1alpha1

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/durations"
)

// durationField matches the paths of the fields that accept days.
var durationField = lazyRegexp(`^(rollout\.(\w+Timeout|canaryPause)|certificates\.(v|authorityV)alidity|` +
	`upgrade\.soak|etcd\.compactionRetention|(charts|manifests)\[\d+\]\.timeout)$`)

// duration parses a duration between low and high. On failure, it records a problem and returns false.
func (v *validation) duration(field, value string, low, high time.Duration) (time.Duration, bool) {
	want := fmt.Sprintf("a duration from %s to %s", durations.Short(low), durations.Short(high))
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
