package backups

import (
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// units returns a systemd service that runs the given host-backup command, and the timer that starts it. calendar holds
// the OnCalendar lines of the timer, and directives further lines of the service.
func units(name, description, command, calendar, directives string) []resource.Resource {
	service := files.NewFile("/etc/systemd/system/"+name+".service", fmt.Sprintf(`[Unit]
Description=%s
After=network-online.target

[Service]
Type=oneshot
ExecStart=%s host-backup %s
# What serves the cluster comes first.
Nice=10
IOSchedulingClass=best-effort
IOSchedulingPriority=7
Environment=GOMEMLIMIT=64MiB
TimeoutStartSec=2h
%s`, description, program, command, directives))

	timer := files.NewFile("/etc/systemd/system/"+name+".timer", fmt.Sprintf(`[Unit]
Description=%s

[Timer]
%s
# One that was missed because the host was off is made up for.
Persistent=true
AccuracySec=1s

[Install]
WantedBy=timers.target
`, description, calendar))
	return []resource.Resource{service, timer, systemd.Unit{Name: name + ".timer", Active: true, Enabled: true,
		RestartOn: []resource.ID{timer.ID()}}}
}

// weekly returns the OnCalendar line for a control plane node's backup test. Each node uses a different night.
func weekly(c *cluster.Cluster, h v1alpha1.Host) string {
	days := []string{"Sun", "Tue", "Thu", "Sat", "Mon", "Wed", "Fri"}
	at := 0
	for i, plane := range c.With(v1alpha1.ControlPlane) {
		if plane.Name == h.Name {
			at = i
		}
	}
	return fmt.Sprintf("OnCalendar=%s *-*-* 03:20:00", days[at%len(days)])
}

// calendar converts a cron schedule to OnCalendar lines (systemd.time(7)). It also returns the longest interval between
// two runs.
func calendar(schedule string) (lines string, longest time.Duration, err error) {
	parsed, err := cron.ParseStandard(schedule)
	if err != nil {
		return "", 0, err
	}
	spec, isSpec := parsed.(*cron.SpecSchedule)
	if !isSpec {
		return "", 0, fmt.Errorf("%q does not specify times of day", schedule)
	}

	days := numbers(spec.Dom, 1, 31)
	weekdays := numbers(spec.Dow, 0, 6)
	time := numbers(spec.Hour, 0, 23) + ":" + numbers(spec.Minute, 0, 59) + ":00"
	month := numbers(spec.Month, 1, 12)

	// If both the day of the month and the day of the week are restricted, cron runs when either matches. If one is *,
	// only the other applies. A range such as 1-31 counts as a restriction, and matches every day.
	const writtenAsStar = 1 << 63 // the parser sets this bit
	eitherMatches := (spec.Dom|spec.Dow)&writtenAsStar == 0
	if eitherMatches && (days == "*" || weekdays == "*") {
		days = "*"
		weekdays = "*"
	}

	// systemd requires all parts of one line to match, so the two kinds of days get separate lines.
	var list []string
	if weekdays != "*" {
		list = append(list, fmt.Sprintf("OnCalendar=%s *-%s-* %s", weekdayNames(weekdays), month, time))
	}
	if days != "*" || weekdays == "*" { // if neither is restricted, this line matches every day
		list = append(list, fmt.Sprintf("OnCalendar=*-%s-%s %s", month, days, time))
	}
	return strings.Join(list, "\n"), longestInterval(spec), nil
}

// numbers formats the set bits as a comma-separated list, or as * if all bits from low to high are set.
func numbers(bits uint64, low, high int) string {
	var list []string
	for n := low; n <= high; n++ {
		if bits&(1<<n) != 0 {
			list = append(list, fmt.Sprintf("%02d", n))
		}
	}
	if len(list) == high-low+1 {
		return "*"
	}
	return strings.Join(list, ",")
}

// weekdayNames replaces weekday numbers with their names.
func weekdayNames(numbers string) string {
	return strings.NewReplacer("00", "Sun", "01", "Mon", "02", "Tue", "03", "Wed", "04", "Thu", "05", "Fri", "06",
		"Sat").Replace(numbers)
}

// longestInterval returns the longest interval between two runs of a schedule, sampled over about two weeks.
func longestInterval(s *cron.SpecSchedule) time.Duration {
	begin := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	longest := time.Duration(0)
	last := s.Next(begin)
	for end := begin.AddDate(0, 0, 15); !last.IsZero() && (last.Before(end) || longest == 0); {
		next := s.Next(last)
		longest = max(longest, next.Sub(last))
		last = next
	}
	return longest
}
