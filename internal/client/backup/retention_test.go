package backup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestRetention simulates weeks of taking, testing and pruning backups, with both correct and erratic clocks.
func TestRetention(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		keep := Retention{Hourly: r.IntN(5), Daily: r.IntN(4), Weekly: r.IntN(3)}
		right := seed%2 == 0 // the clock never jumps
		now := time.Date(2026, 12, 20, 13, 0, 0, 0, time.UTC)
		var all, kept []Info
		for n := range 80 {
			now = now.Add(time.Duration(r.IntN(20*3600)) * time.Second / time.Duration(1+r.IntN(30)))
			if !right && r.IntN(10) == 0 {
				now = now.Add(time.Duration(r.IntN(2000)-1000) * time.Hour)
			}
			i := Info{Name: fmt.Sprint(n), Revision: int64(n), Time: now, Manual: r.IntN(10) == 0}
			if r.IntN(4) == 0 {
				i.Test = &Test{Failed: []string{"", "it is damaged"}[r.IntN(2)]}
			}

			all = append(all, i)
			kept = append(kept, i)
			gone := keep.Expired(kept)
			kept = slices.DeleteFunc(kept,
				func(i Info) bool { return slices.ContainsFunc(gone, func(g Info) bool { return g.Name == i.Name }) })
			for what, promised := range map[string][]Info{"the newest": all[n:],
				"the newest good one": newestGood(all)} {
				for _, p := range promised {
					if !has(kept, p) {
						t.Fatalf("seed %d, backup %d: %s, %v, was deleted", seed, n, what, p)
					}
				}
			}

			if len(newestGood(all)) > 0 && len(newestGood(kept)) == 0 {
				t.Fatalf("seed %d, backup %d: no successfully tested backup is left", seed, n)
			}

			if right {
				if p := missing(keep, all, kept); p != "" {
					t.Fatalf("seed %d, backup %d, %+v: %s", seed, n, keep, p)
				}
			}
			if again := keep.Expired(kept); len(again) > 0 {
				t.Fatalf("seed %d, backup %d: a second pass also expires %v", seed, n, again)
			}
		}

		if most := keep.Hourly + keep.Daily + keep.Weekly + manualBackupsKept + 2; len(kept) > most {
			t.Errorf("seed %d: %d backups are kept, want at most %d", seed, len(kept), most)
		}
	}
}

func has(all []Info, i Info) bool {
	return slices.ContainsFunc(all, func(o Info) bool { return o.Name == i.Name })
}

func newestGood(all []Info) []Info {
	for _, i := range Newest(all) {
		if i.Good() {
			return []Info{i}
		}
	}
	return nil
}

// missing describes the first backup that the retention policy should have kept, given all backups ever taken, but that
// is not in kept. It returns "" if there is none.
func missing(r Retention, all, kept []Info) string {
	for _, rule := range []struct {
		n      int
		format string
	}{{r.Hourly, "2006-01-02 15"}, {r.Daily, "2006-01-02"}} {
		newest := map[string]Info{}
		var periods []string
		for _, i := range all { // in chronological order
			p := i.Time.Format(rule.format)
			if _, seen := newest[p]; !seen {
				periods = append(periods, p)
			}
			newest[p] = i
		}

		for _, p := range periods[max(0, len(periods)-rule.n):] {
			if !has(kept, newest[p]) {
				return fmt.Sprintf("the newest backup of %s was deleted", p)
			}
		}
	}
	return ""
}

func TestBackupsBeforeRemovalsDoNotReplaceManualOnes(t *testing.T) {
	all := []Info{{Name: "manual", Manual: true}}
	for i := range int64(manualBackupsKept + 1) {
		all = append(all, Info{Name: fmt.Sprint("removal ", i), Time: time.Unix(i, 0), Manual: true,
			BeforeRemoval: true})
	}
	if got := (Retention{}).Expired(all); len(got) != 1 || got[0].Name != "removal 0" {
		t.Errorf("want only the oldest backup before a removal to expire, got %+v", got)
	}
}
