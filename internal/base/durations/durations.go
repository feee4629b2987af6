// Package durations converts the durations that users type in cluster files and flags.
package durations

import (
	"cmp"
	"fmt"
	"regexp"
	"sync"
	"time"
)

// leadingDays allows five digits, which cannot overflow a time.Duration.
var leadingDays = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{1,5}(?:\.\d+)?)d(\d.*)?$`) })

// DaysToHours rewrites a duration such as 1d12h for time.ParseDuration, which Kubernetes, etcd and the users of the API
// call. It returns any other text unchanged.
func DaysToHours(text string) string {
	m := leadingDays().FindStringSubmatch(text)
	if m == nil {
		return text
	}
	hourPerDay, _ := time.ParseDuration(m[1] + "h") // the pattern ensures a number
	rest, err := time.ParseDuration(cmp.Or(m[2], "0"))
	if total := 24*hourPerDay + rest; err == nil && total >= 0 {
		return Short(total)
	}
	return text
}

// Short formats a duration in whole hours or minutes if possible, such as "8h".
func Short(d time.Duration) string {
	switch {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}
