package report

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
)

// TestShowChecks renders the JSON golden files of package doctor as text.
func TestShowChecks(t *testing.T) {
	for _, name := range []string{"well", "warnings", "failures", "no-bundle"} {
		t.Run(name, func(t *testing.T) {
			var s doctor.Checks
			readDoctorGolden(t, "check-"+name+".json", &s)
			var b strings.Builder
			if err := Checks(&b, s); err != nil {
				t.Fatal(err)
			}
			compareGolden(t, "check-"+name+".golden", b.String())
		})
	}
}

func TestShowDiagnosis(t *testing.T) {
	for _, name := range []string{"well", "one-cause", "many", "not-known", "no-cluster"} {
		t.Run(name, func(t *testing.T) {
			var d doctor.Diagnosis
			readDoctorGolden(t, "diagnosis-"+name+".json", &d)
			var b strings.Builder
			if err := Diagnosis(&b, d); err != nil {
				t.Fatal(err)
			}
			compareGolden(t, "diagnosis-"+name+".golden", b.String())
		})
	}
}

// If hosts differ only in a measured value, all findings of the worst host are reported.
func TestWorstIsTold(t *testing.T) {
	room := func(host, message string, worse float64) doctor.Check {
		of := plan.Finding{Host: host, Message: message}
		return doctor.Check{Name: "room", Finding: of, Outcome: doctor.Fail, Worse: worse}
	}
	rooms := []doctor.Check{
		room("a", "little is free in /var", 0.91), room("b", "nothing is free in /", 1),
		room("b", "little is free in /var/log", 0.95),
	}

	got := groupChecks(rooms, doctor.Fail)
	if len(got) != 2 || got[0].Host != "b" || got[0].Message != "nothing is free in /" ||
		got[1].Message != "little is free in /var/log. Also affected, less severely: a" {
		t.Errorf("groupChecks() of full disks = %+v; want both findings of b, the last naming a", got)
	}
	if got := groupChecks(rooms[1:], doctor.Fail); len(got) != 2 || got[1].Message != "little is free in /var/log" {
		t.Errorf("with one host: %+v", got)
	}
}

// A finding that affects many hosts names only the first few.
func TestAlike(t *testing.T) {
	var all []doctor.Check
	for _, h := range []string{"a", "b", "c", "d", "e", "f", "g"} {
		odd := plan.Finding{Host: h, Message: "odd"}
		all = append(all, doctor.Check{Name: "x", Outcome: doctor.Warn, Finding: odd},
			doctor.Check{Name: "x", Outcome: doctor.Pass, Finding: plan.Finding{Host: h}})
	}
	got := groupChecks(all, doctor.Warn)
	if len(got) != 1 || got[0].Host != "a, b, c, d, e, 2 more" || got[0].Message != "odd" {
		t.Errorf("groupChecks() of one warning on seven hosts = %+v; want one finding for five hosts and 2 more", got)
	}
}

func readDoctorGolden(t *testing.T, name string, into any) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../../inspect/doctor/testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, into); err != nil {
		t.Fatal(err)
	}
}
