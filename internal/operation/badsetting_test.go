package operation_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
)

// TestBadSetting applies a setting that makes the service crash-loop on any host. Only one host is affected, however
// often it is applied, and the control planes keep the last healthy cluster file.
func TestBadSetting(t *testing.T) {
	calm(t, func(f *simFleet) {
		runs := false // whether the service runs for 3 of every 13 seconds, or not at all
		for _, h := range f.hosts {
			h.machine.SetProgram("service-health", func(context.Context, resource.Command) (resource.Output, error) {
				if bad := strings.Contains(h.config(), "version 2"); !h.answers() ||
					(bad && (!runs || time.Now().Unix()%13 >= 3)) {
					return resource.Output{Code: 1, Stderr: "unknown flag: --no-such-flag\n"}, nil
				}
				return resource.Output{}, nil
			})
		}

		good := []byte("good")
		bad := []byte("bad")
		apply := func(id string, version int, content []byte) (*session, error) {
			o := f.operator(id).options(version)
			o.File = content
			s, err := open(context.Background(), o)
			if err != nil {
				t.Fatal(err)
			}
			return s, s.Apply(context.Background(), func(*plan.Plan) error { return nil })
		}

		healthy := func(s *session, want string) {
			t.Helper()
			if r, err := operation.LastHealthy(context.Background(), s.Session); err != nil || string(r.File) != want {
				t.Errorf("the last healthy file is %q, %v; want %q", r.File, err, want)
			}
			s.Close()
		}

		s, err := apply("first", 1, good)
		if err != nil {
			t.Fatal(err)
		}
		healthy(s, "good")

		for _, id := range []string{"second", "third"} {
			runs = id == "second"
			s, err := apply(id, 2, bad)
			_, ok := errors.AsType[*engine.IncompleteError](err)
			if !ok || !strings.Contains(err.Error(), "unknown flag: --no-such-flag") {
				t.Errorf("the %s run returned %v", id, err)
			}

			healthy(s, "good")
			var hit []string
			for _, name := range f.names {
				if strings.Contains(f.hosts[name].config(), "version 2") {
					hit = append(hit, name)
				}
			}

			if len(hit) != 1 {
				t.Errorf("after the %s run, %q have the bad setting; want one host", id, hit)
			}
		}

		if s, err = apply("back", 1, good); err != nil {
			t.Errorf("rolling back: %v", err)
		}
		healthy(s, "good")
		n, _ := f.written()
		if s, err = apply("again", 1, good); err != nil {
			t.Error(err)
		}

		s.Close()
		if m, last := f.written(); m != n {
			t.Errorf("a repeated apply made %d changes, the last to %s", m-n, last)
		}
		if slices.ContainsFunc(f.names, func(name string) bool { return !f.hosts[name].answers() }) {
			t.Error("some hosts are still unhealthy")
		}
	})
}
