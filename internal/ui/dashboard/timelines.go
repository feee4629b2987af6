package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// percent is a position on a timeline, for an SVG attribute.
type percent float64

func (p percent) String() string { return fmt.Sprintf("%.1f%%", float64(p)) }

// logScale places durations from 0 to longest. It is logarithmic, so that both hours and months are distinct. Durations
// below unit are close to 0.
type logScale struct{ unit, longest time.Duration }

func (s logScale) at(d time.Duration) percent {
	length := func(d time.Duration) float64 { return math.Log1p(float64(d) / float64(s.unit)) }
	return percent(100 * length(min(max(d, 0), s.longest)) / length(s.longest))
}

type tick struct {
	X     percent
	Label string
}

// maxBackups is the number of backups that the page shows.
const maxBackups = 200

type backupsView struct {
	Section     section
	Ticks       []tick
	Places      []backupPlace
	List        []backupRow
	Total       int
	Unreachable []string
}

// backupPlace is the timeline of the backups on a host or in a store.
type backupPlace struct {
	Name    string
	Backups []backupRow
}

type backupRow struct {
	Name string
	Time time.Time
	X    percent
	// Tone is good if the backup has passed a restore test.
	Tone                         tone
	Size, Test, Signature, Where string
}

func backupsOf(reading overview.Reading[overview.Backups], now time.Time) backupsView {
	all := reading.Value.List
	v := backupsView{Section: sectionOf(reading.Freshness, now), Total: len(all),
		Unreachable: slices.Clone(reading.Value.Unreachable)}
	scale := logScale{unit: 20 * time.Minute, longest: 90 * day}
	atAge := func(age time.Duration) percent { return 100 - scale.at(age) }
	v.Ticks = []tick{{atAge(30 * day), "30 d"}, {atAge(7 * day), "7 d"}, {atAge(day), "1 d"},
		{atAge(6 * time.Hour), "6 h"}, {atAge(time.Hour), "1 h"}, {atAge(0), "now"}}

	byPlace := map[string][]backupRow{}
	var hosts, stores []string
	for _, b := range all[:min(len(all), maxBackups)] {
		row := backupRowOf(b)
		row.X = atAge(reading.Time.Sub(b.Time))
		v.List = append(v.List, row)
		hosts = lists.AppendNew(hosts, slices.Concat(b.Hosts, b.CopyPlaces())...)
		stores = lists.AppendNew(stores, b.Stores...)
		for _, place := range b.Places() {
			byPlace[place] = append(byPlace[place], row)
		}
	}

	slices.SortFunc(hosts, ui.CompareNames)
	for _, place := range slices.Concat(hosts, stores) {
		v.Places = append(v.Places, backupPlace{Name: place, Backups: byPlace[place]})
	}
	return v
}

func backupRowOf(b operation.KeptBackup) backupRow {
	row := backupRow{Name: b.Name, Time: b.Time, Tone: neutral, Size: ui.Bytes(b.Size), Test: "not tested",
		Signature: string(b.Verdict), Where: b.Where()}
	switch {
	case b.Good():
		row.Tone = good
		row.Test = "passed"
	case b.Test != nil:
		row.Tone = bad
		row.Test = "failed: " + b.Test.Failed
	}
	if b.Verdict == backup.Invalid {
		row.Tone = bad
	}
	return row
}

type certificatesView struct {
	Section section
	Ticks   []tick
	// Rows is sorted by expiry.
	Rows []expiryRow
	// Notes holds the problems, and the rotations in progress.
	Notes []string
}

// expiryRow stands for the same certificate file on all hosts, and shows the earliest expiry.
type expiryRow struct {
	Name, Detail string
	Tone         tone
	Until        time.Time
	Width        percent
}

func certificatesOf(reading overview.Reading[status.CertificateList], now time.Time) certificatesView {
	list := reading.Value
	scale := logScale{unit: 2 * day, longest: 12 * year}
	v := certificatesView{Section: sectionOf(reading.Freshness, now), Notes: certificateNotes(list)}
	v.Ticks = []tick{{scale.at(7 * day), "7 d"}, {scale.at(30 * day), "30 d"}, {scale.at(year), "1 y"},
		{scale.at(10 * year), "10 y"}}

	for _, r := range report.CertificateRows(list.Certificates) {
		detail := fmt.Sprintf("%s on %s; signed by %s; renewed by %s", r.Path, words.Count(len(r.Hosts), "host"),
			r.Issuer, r.RenewedBy)
		v.Rows = append(v.Rows, expiryRow{Name: report.CertificateName(r.Path), Detail: detail,
			Tone: certificateTone(r.ListedCertificate), Until: r.Until, Width: scale.at(r.Until.Sub(reading.Time))})
	}
	slices.SortStableFunc(v.Rows, func(a, b expiryRow) int { return a.Until.Compare(b.Until) })
	return v
}

func certificateNotes(list status.CertificateList) (notes []string) {
	if problems := strings.TrimSpace(report.CertificateProblems(list)); problems != "" {
		notes = append(notes, strings.ReplaceAll(problems, "\n  ", " ")) // the browser wraps the lines
	}
	if list.NoKeys != "" {
		notes = append(notes, "Cannot read the key status: "+list.NoKeys)
	}
	for _, k := range list.Keys {
		if k.Generation > 0 && k.Stage != rotation.Done {
			notes = append(notes, fmt.Sprintf("A rotation of %s is in progress, at the stage %s.", k.Name, k.Stage))
		}
	}
	return notes
}

func certificateTone(c status.ListedCertificate) tone {
	if c.Near {
		return warning
	}
	return healthTone(c.State)
}
