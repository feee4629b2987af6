package report

import (
	"strings"
	"testing"
	"time"
)

func TestOldDatabaseGetsAWarning(t *testing.T) {
	modified := time.Date(2026, 11, 5, 0, 0, 0, 0, time.UTC)
	for days, want := range map[int]string{-2: "0 days", 1: "1 day", 6: "6 days", 7: "7 days"} {
		age, _, warns := strings.Cut(databaseAge(modified, modified.AddDate(0, 0, days)), "\nWarning")
		if age != "last changed 2026-11-05 ("+want+" ago)" || warns != (days == 7) {
			t.Errorf("after %d days: got %q, with a warning: %t", days, age, warns)
		}
	}
}
