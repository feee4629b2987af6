package operation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

const dbChart = "charts: [{name: db, chart: ./db, namespace: default, values: {salt: plainword}}]\n"

// withFile returns the options of a run whose user is named like the operator, and whose cluster file has the fleet's
// hosts and the given text.
func (o *simOperator) withFile(text string) options {
	time.Sleep(time.Minute) // virtual time; runs have different start times
	file := "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: sim\nhosts:\n"
	for _, h := range o.fleet.spec.Hosts {
		file += fmt.Sprintf("- {name: %s, address: %s, roles: %s}\n", h.Name, h.Address, h.Roles)
	}

	p := o.options(1)
	p.File = []byte(file + text)
	p.Holder.Who = o.id
	spec, err := v1alpha1.Parse("cluster.yaml", p.File)
	if err != nil {
		o.fleet.t.Fatal(err)
	}
	p.Cluster = &cluster.Cluster{Cluster: spec}
	return p
}

func (f *simFleet) applyFile(user, text string) {
	f.t.Helper()
	if err := apply(f.operator(user).withFile(text)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *simFleet) inSession(p options, do func(*session)) {
	f.t.Helper()
	s, err := open(f.t.Context(), p)
	if err != nil {
		f.t.Fatal(err)
	}
	defer s.Close()
	do(s)
}

// wantHistory checks the history that one host has by itself, including that it has every file.
func (f *simFleet) wantHistory(host, want string) {
	f.t.Helper()
	p := f.operator("reader").withFile("")
	p.Cluster.Hosts = []v1alpha1.Host{*p.Cluster.Host(host)}
	f.inSession(p, func(s *session) {
		h, err := operation.ReadHistory(f.t.Context(), s.Session)
		if err != nil {
			f.t.Fatal(err)
		}
		var got []string
		for _, r := range h.List() {
			got = append(got, fmt.Sprintf("%d:%s:%s", r.Number, r.User, r.Result))
			if _, err := h.File(f.t.Context(), r.Number); err != nil {
				f.t.Errorf("%s: %v", host, err)
			}
		}

		if strings.Join(got, " ") != want {
			f.t.Errorf("%s has the history %s, want %s", host, got, want)
		}
	})
}

func (f *simFleet) storedSettings() (stored cluster.Stored) {
	f.inSession(f.operator("reader").withFile(""), func(s *session) {
		v, err := s.Snapshot(f.t.Context(), engine.Needs{})
		stored = v.Stored
		if err != nil {
			f.t.Fatal(err)
		}
	})
	return stored
}

// atFirstStep returns options that call do when the first step of the run is done.
func atFirstStep(p options, do func()) options {
	p.Events = func(v event.Event) {
		if v.Kind == event.StepDone {
			do()
		}
	}
	return p
}

func TestOnlyRunsThatChangeSomethingAddRevisions(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("ann", "")
		before, _ := f.written()
		f.applyFile("idle", "")
		f.inSession(f.operator("declines").withFile(dbChart), func(s *session) {
			_ = s.Apply(f.t.Context(), func(*plan.Plan) error { return engine.ErrDeclined })
		})
		blocked := f.operator("blocked").withFile(dbChart)
		blocked.Components = func(all.Input) ([]plan.Step, []plan.Finding) {
			return nil, []plan.Finding{{Severity: plan.Error, Message: "wrong file"}}
		}
		_ = apply(blocked)
		if after, last := f.written(); after != before {
			t.Errorf("runs without changes wrote %d times, last to %s", after-before, last)
		}

		killed := f.operator("bob")
		_ = apply(atFirstStep(killed.withFile("# 2\n"), func() { killed.kill(false) }))
		ctx, interrupt := context.WithCancel(f.t.Context())
		defer interrupt()
		f.inSession(atFirstStep(f.operator("cyd").withFile("# 3\n"), interrupt), func(s *session) {
			_ = s.Apply(ctx, func(*plan.Plan) error { return nil })
		})
		f.wantHistory("c1", "1:ann:succeeded 2:bob:unfinished 3:cyd:interrupted")
	})
}

func TestControlPlanesCatchUpOnTheHistory(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("ann", "")
		f.hosts["c0"].die()
		_ = apply(f.operator("bob").withFile("deletionProtection: true\n"))
		f.hosts["c0"].rise(false)
		damaged := f.hosts["c1"]
		damaged.must(damaged.machine.Env(nil).Files.Write(protocol.HistoryLogFile, resource.Attributes{},
			strings.NewReader("{")))
		f.spec.Hosts[3].Roles = []v1alpha1.Role{v1alpha1.ControlPlane}
		f.spec.Hosts[4].Roles = f.spec.Hosts[3].Roles
		f.applyFile("cyd", "")
		for _, host := range []string{"c0", "c1", "w3"} {
			f.wantHistory(host, "1:ann:succeeded 2:bob:failed 3:cyd:succeeded")
		}
		if !f.storedSettings().DeletionProtection {
			t.Error("a file without the field ended the deletion protection")
		}

		worker := []v1alpha1.Role{v1alpha1.Worker}
		f.spec.Hosts[3].Roles, f.spec.Hosts[4].Roles = worker, worker
		f.applyFile("dee", "deletionProtection: false\n")
		for path := range f.hosts["w3"].state() {
			if strings.HasSuffix(path, ".yaml") {
				t.Errorf("a former control plane keeps %s", path)
			}
		}
		if f.storedSettings().DeletionProtection {
			t.Error("an explicit false did not end the deletion protection")
		}
	})
}

func TestApplyCopiesActionsToControlPlanesThatLackThem(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("ann", "")
		f.hosts["c0"].die()
		action := history.NewAction(history.Run{ID: "1", Time: time.Now()}, history.Reboot, "node reboot w3")
		f.inSession(f.operator("bob").withFile(""), func(s *session) {
			if err := s.Lock(f.t.Context()); err != nil { // as a reboot does
				t.Fatal(err)
			}
			if err := s.RecordAction(f.t.Context(), action); err != nil {
				t.Errorf("with one control plane node down, RecordAction() = %v; want nil", err)
			}
		})

		f.hosts["c0"].rise(false)
		f.spec.Hosts[3].Roles = []v1alpha1.Role{v1alpha1.ControlPlane}
		f.spec.Hosts[4].Roles = f.spec.Hosts[3].Roles
		f.applyFile("cyd", "")
		for _, host := range []string{"c0", "w3"} {
			content, err := resource.ReadFile(f.hosts[host].machine.Env(nil), protocol.HistoryActionsFile)
			if !strings.Contains(string(content), action.Command) {
				t.Errorf("%s has the actions %s, %v; want %q", host, content, err, action.Command)
			}
		}
	})
}

func TestFileOfAnEarlierReleaseIsInheritedUntilAnApplySucceeds(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("earlier", dbChart)
		for _, h := range f.hosts {
			h.must(h.machine.Env(nil).Files.RemoveAll(protocol.HistoryDir))
		}

		f.wantHistory("c0", "1::imported")
		killed := f.operator("ann")
		_ = apply(atFirstStep(killed.withFile(""), func() { killed.kill(false) }))
		if c := f.storedSettings().Inherited; c == nil || len(c.Charts) != 1 {
			t.Errorf("after a killed apply, the inherited file is %+v", c)
		}

		f.applyFile("bob", "")
		if f.storedSettings().Inherited != nil {
			t.Error("the file is still inherited")
		}
		f.wantHistory("c0", "1::imported 2:ann:unfinished 3:bob:succeeded")
	})
}

func TestFullDiskOnlyWarnsAboutTheHistory(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.hosts["c0"].machine.Before = func(op string) error {
			if strings.Contains(op, protocol.HistoryDir) {
				return syscall.ENOSPC
			}
			return nil
		}

		var heard listener
		p := f.operator("ann").withFile("")
		p.Events = heard.record
		if err := apply(p); err != nil || heard.index(func(v event.Event) bool {
			return strings.HasPrefix(v.Message, "c0: this run is missing from")
		}) < 0 {
			t.Errorf("want a warning and no error, got %v", err)
		}
		f.wantHistory("c1", "1:ann:succeeded")
	})
}

func TestComparisonsHideChartValues(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("ann", "")
		f.applyFile("bob", dbChart)
		f.applyFile("cyd", strings.Replace(dbChart, "plainword", "otherword", 1))
		f.inSession(f.operator("reader").withFile(""), func(s *session) {
			h, err := operation.ReadHistory(f.t.Context(), s.Session)
			if err != nil {
				t.Fatal(err)
			}
			c, err := h.Compare(f.t.Context(), 3, 1)
			if text := fmt.Sprint(c, h.List()[2].File); err != nil || !strings.Contains(text, "+charts:") ||
				strings.Contains(text, "otherword") || strings.Contains(text, ".yaml") {
				t.Errorf("from 1 to 3: %s, %v", text, err)
			}
			if c, err := h.Compare(f.t.Context(), 3, 0); err != nil || c.Against != 2 || c.Equal || len(c.Lines) > 0 {
				t.Errorf("from 2 to 3: %+v, %v", c, err)
			}

			if c, err := h.Compare(f.t.Context(), 1, 0); err != nil || !slices.Contains(c.Lines, "+name: sim") {
				t.Errorf("the first revision: %+v, %v", c, err)
			}
			if _, err := h.Compare(f.t.Context(), 1, 4); !strings.Contains(fmt.Sprint(err), "revisions 1 to 3") {
				t.Errorf("an unknown revision: %v", err)
			}
		})
	})
}

// A workstation sleeps at the prompt, so that its locks lapse, and a colleague runs a command meanwhile.
func TestRunStopsIfAnotherChangedTheClusterSinceItPlanned(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(f *simFleet) error
		want      string
	}{
		"an apply": {want: "by bob@somewhere", meanwhile: func(f *simFleet) error {
			return apply(f.operator("bob").withFile(dbChart))
		}},
		"a reset of a worker": {want: "by bob@somewhere", meanwhile: func(f *simFleet) (err error) {
			f.inSession(f.operator("bob").withFile(""), func(s *session) { err = s.Reset(f.t.Context(), f.names[3:4]) })
			return err
		}},
		"a reset of the cluster": {want: "was reset", meanwhile: func(f *simFleet) error {
			return f.operator("reset").reset(f.t.Context())
		}},
		"an apply without changes": {meanwhile: func(f *simFleet) error {
			return apply(f.operator("bob").withFile(""))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			calm(t, func(f *simFleet) {
				f.applyFile("first", "")
				ann := f.operator("ann")
				before := 0
				f.inSession(ann.withFile("# ann\n"), func(s *session) {
					err := s.Apply(f.t.Context(), func(*plan.Plan) error {
						for _, connection := range ann.ends {
							connection.silence()
						}
						err := c.meanwhile(f)
						time.Sleep(time.Minute) // virtual time, in which the other run's agents exit
						before, _ = f.written()
						return err
					})

					_, stopped := errors.AsType[*run.SupersededError](err)
					after, _ := f.written()
					if (c.want == "" && err != nil) ||
						(c.want != "" && (!stopped || !strings.Contains(err.Error(), c.want) || after != before)) {
						t.Errorf("after %d writes: %v", after-before, err)
					}
				})
			})
		})
	}
}

func TestResetStopsIfTheClusterChangedSinceItsPreview(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.applyFile("first", "")
		ann := f.operator("reset")
		reset := operation.Reset{Hosts: f.names}
		f.inSession(ann.withFile(""), func(s *session) {
			if _, err := reset.Preview(f.t.Context(), s.Session); err != nil {
				f.t.Fatal(err)
			}
			for _, connection := range ann.ends {
				connection.silence()
			}
			f.applyFile("bob", dbChart)
			err := reset.Run(f.t.Context(), s.Session)
			if _, stopped := errors.AsType[*run.SupersededError](err); !stopped {
				t.Errorf("after another run's apply, the reset returned %v; want a SupersededError", err)
			}
		})
	})
}

func TestOlderKubewrightReadsButChangesNothing(t *testing.T) {
	calm(t, func(f *simFleet) {
		as := func(user, version string) options {
			p := f.operator(user).withFile("# " + user + "\n")
			p.Version = version
			return p
		}
		if err := errors.Join(apply(as("ann", "v0.2.0")), apply(as("developer", "(devel)"))); err != nil {
			t.Fatal(err)
		}

		before, _ := f.written()
		f.inSession(as("bob", "v0.1.0"), func(s *session) {
			if p, err := s.Plan(f.t.Context()); err != nil || !strings.Contains(fmt.Sprint(p.Problems), "(v0.2.0)") {
				t.Errorf("the plan has no warning: %+v, %v", p, err)
			}
			for _, err := range []error{s.Apply(f.t.Context(), nil), s.Reset(f.t.Context(), f.names)} {
				if _, refused := errors.AsType[*history.OutdatedError](err); !refused {
					t.Errorf("an apply or reset by the older version returned %v; want an OutdatedError", err)
				}
			}
		})
		if after, last := f.written(); after != before {
			t.Errorf("the older version wrote to %s", last)
		}

		back := as("cyd", "v0.1.0")
		back.AllowOlder = true
		if err := errors.Join(apply(back), apply(as("dee", "v0.1.0"))); err != nil {
			t.Errorf("going back to the older version: %v", err)
		}
	})
}

func TestStandingNoteIsShownOnce(t *testing.T) {
	calm(t, func(f *simFleet) {
		// shown applies a file that has the given standing notes, and returns those that its plan shows.
		shown := func(file string, notes ...string) (messages []string) {
			operator := f.operator("ann").withFile(file)
			components := operator.Components
			operator.Components = func(in all.Input) (steps []plan.Step, findings []plan.Finding) {
				if components != nil {
					steps, findings = components(in)
				}
				for _, note := range notes {
					findings = append(findings,
						plan.Finding{Message: note, Remedy: "Mend it", Standing: plan.StandingNew})
				}
				return steps, findings
			}
			f.inSession(operator, func(s *session) {
				err := s.Apply(f.t.Context(), func(p *plan.Plan) error {
					for _, finding := range p.Problems {
						if slices.Contains(notes, finding.Message) && !p.Repeats(finding) {
							messages = append(messages, finding.Message)
						}
					}
					return nil
				})
				if err != nil {
					f.t.Fatal(err)
				}
			})
			return messages
		}

		for _, c := range []struct {
			file        string
			notes, want []string
		}{
			{"# 1\n", []string{"a"}, []string{"a"}},
			{"# 1\n", []string{"a", "b"}, nil}, // nothing to do
			{"# 2\n", []string{"a", "b"}, []string{"b"}},
			{"# 3\n", []string{"b"}, nil},
			{"# 4\n", []string{"a", "b"}, []string{"a"}},
		} {
			if got := shown(c.file, c.notes...); !slices.Equal(got, c.want) {
				t.Errorf("the file %q with the notes %q shows %q; want %q", c.file, c.notes, got, c.want)
			}
		}
	})
}
