package build

import (
	"testing"

	"golang.org/x/mod/semver"
)

func TestEveryMinorVersionHasAnEndOfLife(t *testing.T) {
	dates, err := EndsOfLife()
	if err != nil {
		t.Fatal(err)
	}
	releases, err := Releases(realDistro)
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range releases {
		minor := semver.MajorMinor(r.Kubernetes)
		if released := r.Components["kubernetes"].Date; !dates[minor].After(released) {
			t.Errorf("endOfLife in %s.yaml = %v; want a date after that of %s", minor, dates[minor], r.Kubernetes)
		}
	}
}
