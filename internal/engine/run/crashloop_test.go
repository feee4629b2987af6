package run_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func TestWaitEndsEarlyAfterIdenticalCrashes(t *testing.T) {
	const timeLimit = 180
	everyTenSeconds := func(second int) condition.Crash { return condition.Crash{Attempt: 1 + second/10, Error: "bad"} }
	bootEndsAt := func(end int) func(int) condition.Crash {
		return func(second int) condition.Crash {
			crash := everyTenSeconds(second)
			crash.Booting = second < end
			return crash
		}
	}
	rebooted := reboot.Booted{Timeout: 10 * time.Minute}
	for _, c := range []struct {
		name  string
		limit time.Duration
		// further is an optional second probe, which passes.
		further resource.Probe
		// crash returns the latest crash at a time. The service is healthy from the second healthyAt, unless that is 0.
		crash     func(second int) condition.Crash
		healthyAt int
		// endsAt is the second at which the wait ends, and want the error.
		endsAt int
		want   string
	}{
		{name: "the same error", crash: everyTenSeconds, endsAt: 30, want: "after 4 crashes with the same error: down"},
		{name: "a short burst", healthyAt: 60, endsAt: 60,
			crash: func(second int) condition.Crash { return condition.Crash{Attempt: 1 + min(second, 5)} }},
		{name: "an old crash in a long back-off", healthyAt: 170, endsAt: 170,
			crash: func(int) condition.Crash { return condition.Crash{Attempt: 9, Error: "bad"} }},
		{name: "changing errors", endsAt: timeLimit, want: "after 3m0s: down",
			crash: func(second int) condition.Crash {
				return condition.Crash{Attempt: 1 + second/10, Error: fmt.Sprint(second / 20)}
			}},
		{name: "no crash", endsAt: timeLimit, want: "after 3m0s: down",
			crash: func(int) condition.Crash { return condition.Crash{} }},
		{name: "a limit of the step", limit: time.Minute, crash: everyTenSeconds, endsAt: 30,
			want: "after 4 crashes with the same error: down"},
		{name: "after a reboot", further: rebooted, crash: everyTenSeconds, endsAt: 30,
			want: "after 4 crashes with the same error: down"},
		{name: "a slow boot", further: rebooted, crash: bootEndsAt(280), healthyAt: 300, endsAt: 300},
		{name: "during and after a boot", further: rebooted, crash: bootEndsAt(60), endsAt: 90,
			want: "after 4 crashes with the same error: down"},
		{name: "a boot that never ends", further: rebooted, crash: bootEndsAt(1000), endsAt: 300,
			want: "after 31 crashes with the same error: down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				probes := []resource.Probe{systemd.UnitActive{Name: "a"}}
				if c.further != nil {
					probes = append(probes, c.further)
				}
				l.step(plan.Step{StepID: id("m1", "a"), Health: plan.Health{Ensures: probes, Timeout: c.limit}}, adds)
				sinceApplied := func() int { return int(time.Since(l.start).Seconds()) - 1 }
				l.check = func(plan.StepID) (map[string]string, error) {
					if c.healthyAt > 0 && sinceApplied() >= c.healthyAt {
						return nil, nil
					}
					l.crash = c.crash(sinceApplied())
					return map[string]string{"unit-active a": "down"}, nil
				}

				r, _ := l.run(t, t.Context())
				got := strings.Join(failures(r.Failed), "\n")
				before, after, _ := strings.Cut(c.want, ": ")
				hasText := strings.Contains(got, before) && strings.Contains(got, after)
				matches := (got == "") == (c.want == "") && hasText
				if !matches || sinceApplied() != c.endsAt {
					t.Errorf("the wait ended after %d s with %q; want %d s and %q",
						sinceApplied(), got, c.endsAt, c.want)
				}
			})
		})
	}
}
