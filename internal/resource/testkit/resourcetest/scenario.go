// Package resourcetest provides helpers for testing resources: scenarios that exercise a resource's life cycle, a
// machine whose files are in a temporary directory, and CAs. It is for tests only.
package resourcetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// Scenario is a resource and the initial state of its machine.
type Scenario struct {
	Name     string
	Machine  func(t *testing.T, m *hosttest.Machine, env *resource.Env)
	Resource resource.Resource
	// Changes are the expected differences as shown to users, or none if the resource is already in its desired state.
	Changes []string
	// Note and Blocked are expected substrings of the same fields of the observation.
	Note, Blocked string
	// blob is the content that the resource needs.
	blob string
	// Asks is set if observing the resource runs programs.
	Asks bool
	// Stays lists the prefixes of the state keys that Undo deliberately does not restore.
	Stays []string
}

// Write returns a setup function that creates a user's file.
func Write(path, content string) func(*testing.T, *hosttest.Machine, *resource.Env) {
	return func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
		t.Helper()
		if err := env.Files.Write(path, resource.Attributes{Mode: 0o664, Owner: "u", Group: "g"},
			strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
}

// All combines several setup functions.
func All(
	steps ...func(*testing.T, *hosttest.Machine, *resource.Env),
) func(*testing.T, *hosttest.Machine, *resource.Env) {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		for _, s := range steps {
			s(t, m, env)
		}
	}
}

// OnMachine adapts a setup function that needs only the machine.
func OnMachine(do func(m *hosttest.Machine)) func(*testing.T, *hosttest.Machine, *resource.Env) {
	return func(_ *testing.T, m *hosttest.Machine, _ *resource.Env) { do(m) }
}

// Start creates the scenario's machine in its initial state, and an Env for it.
func (s Scenario) Start(t *testing.T) (*hosttest.Machine, *resource.Env) {
	t.Helper()
	m := hosttest.New("m", nil)
	env := m.Env(func(context.Context, string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(s.blob)), nil
	})
	env.Sign = Signer(s.Resource)
	env.Secret = secrets
	if err := env.Files.Mkdir("/var/lib/kubewright", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	if s.Machine != nil {
		s.Machine(t, m, env)
	}

	// Save the regular files that the resource replaces, by digest, so that Undo can restore them.
	kept := map[string][]byte{}
	if k, ok := s.Resource.(resource.Keeper); ok {
		for _, p := range k.Keeps() {
			if i, err := env.Files.Stat(p); err != nil || i.Type != 0 {
				continue
			}
			f, err := env.Files.Open(p)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(f)
			if err != nil {
				t.Fatal(err)
			}
			kept[resource.DigestOf(b)] = b
		}
	}

	env.Kept = func(digest string) (io.ReadCloser, error) {
		b, ok := kept[digest]
		if !ok {
			return nil, fmt.Errorf("%s was not kept", digest)
		}
		return io.NopCloser(bytes.NewReader(b)), nil
	}
	return m, env
}

// Settled applies a resource, checks that no differences remain, and returns the new observation.
func Settled(t *testing.T, r resource.Resource, env *resource.Env) resource.Observed {
	t.Helper()
	if err := resource.Ensure(t.Context(), env, r); err != nil {
		t.Fatalf("apply: %v", err)
	}
	o, err := r.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	if d := r.Diff(o); len(d) > 0 {
		t.Fatalf("differences remain after Apply: %v", d)
	}
	return o
}

// undo calls Undo if the resource implements it.
func undo(t *testing.T, r resource.Resource, env *resource.Env, previous resource.Observed) error {
	t.Helper()
	if u, ok := r.(resource.Undoer); ok {
		return u.Undo(t.Context(), env, previous)
	}
	return nil
}

// Differences describes each key that differs between two machine states. It ignores the keys that start with an entry
// of Stays.
func (s Scenario) Differences(before, after map[string]string) []string {
	var differences []string
	for key := range maps.Keys(after) {
		if before[key] != after[key] {
			differences = append(differences, fmt.Sprintf("%s: %q, was %q", key, after[key], before[key]))
		}
	}

	for key := range before {
		if _, ok := after[key]; !ok {
			differences = append(differences, key+" is gone")
		}
	}

	return slices.DeleteFunc(differences, func(line string) bool {
		return slices.ContainsFunc(s.Stays, func(key string) bool { return strings.HasPrefix(line, key) })
	})
}

// TryScenarios tests each scenario: applying and undoing it, interrupting both, and encoding it for an agent.
func TryScenarios(t *testing.T, decode func(resource.Encoded) (resource.Resource, error), all []Scenario) {
	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			s.cycle(t)
			s.interrupt(t)
			s.roundTrip(t, decode)
		})
	}
}

// cycle checks the first observation against the scenario. Unless the resource is blocked, it then applies it twice and
// undoes it twice, to check that both are idempotent and that Undo restores the machine.
func (s Scenario) cycle(t *testing.T) {
	t.Helper()
	m, env := s.Start(t)
	before := m.State()
	ops := 0
	m.Before = func(string) error { ops++; return nil }
	previous, err := s.Resource.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	if ops > 0 && !s.Asks { // Asks is set for a resource whose Observe runs programs
		t.Errorf("Observe performed %d operations, want none", ops)
	}
	if !matchesText(previous.Blocked, s.Blocked) {
		t.Errorf("blocked: %q, want %q", previous.Blocked, s.Blocked)
	}
	if !matchesText(previous.Note, s.Note) {
		t.Errorf("note: %q, want %q", previous.Note, s.Note)
	}

	if s.Blocked != "" {
		if _, ok := errors.AsType[resource.BlockedError](resource.Ensure(t.Context(), env, s.Resource)); !ok {
			t.Error("a blocked resource was applied")
		}
		if d := s.Differences(before, m.State()); len(d) > 0 {
			t.Errorf("a blocked resource changed %q", d)
		}
		return
	}

	var got []string
	for _, c := range s.Resource.Diff(previous) {
		got = append(got, c.String())
	}
	if !slices.Equal(got, s.Changes) {
		t.Errorf("changes = %q, want %q", got, s.Changes)
	}

	Settled(t, s.Resource, env)
	after := m.State()
	if len(s.Changes) == 0 && len(s.Differences(before, after)) > 0 {
		t.Errorf("the resource had no differences, but applying it changed %q", s.Differences(before, after))
	}

	Settled(t, s.Resource, env)
	if d := s.Differences(after, m.State()); len(d) > 0 {
		t.Errorf("applying it again changed %q", d)
	}

	for range 2 {
		if err := undo(t, s.Resource, env, previous); err != nil {
			t.Fatalf("undo: %v", err)
		}
		if d := s.Differences(before, m.State()); len(d) > 0 {
			t.Errorf("Undo did not restore the original state: %q", d)
		}
	}
}

// matchesText reports whether got contains want. If want is empty, got must be empty too.
func matchesText(got, want string) bool {
	if want == "" {
		return got == ""
	}
	return strings.Contains(got, want)
}

// interrupt makes Apply and Undo fail at each operation in turn, and checks that running them again succeeds.
func (s Scenario) interrupt(t *testing.T) {
	t.Helper()
	errInterrupted := errors.New("interrupted")
	// A scenario without changes has nothing to interrupt.
	for point := 0; len(s.Changes) > 0; point++ {
		if point > 50 {
			t.Fatal("Apply and Undo did not complete within 50 operations")
		}
		m, env := s.Start(t)
		before := m.State()
		previous, err := s.Resource.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		opsLeft := point
		m.Before = func(string) error {
			opsLeft--
			if opsLeft < 0 {
				return errInterrupted
			}
			return nil
		}

		applyErr := resource.Ensure(t.Context(), env, s.Resource)
		if applyErr == nil {
			// Apply has succeeded, so the remaining count interrupts Undo.
			if err := undo(t, s.Resource, env, previous); err == nil {
				return // neither was interrupted, so every operation has had its turn
			}
		}

		m.Before = nil
		Settled(t, s.Resource, env)
		if err := undo(t, s.Resource, env, previous); err != nil {
			t.Fatalf("interrupted at %d, undo: %v", point, err)
		}
		if d := s.Differences(before, m.State()); len(d) > 0 {
			t.Errorf("interrupted at %d, Undo did not restore the original state: %q", point, d)
		}
	}
}

// roundTrip checks that the resource survives encoding and decoding.
func (s Scenario) roundTrip(t *testing.T, decode func(resource.Encoded) (resource.Resource, error)) {
	t.Helper()
	e, err := resource.Encode(s.Resource)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decode(e); err != nil || fmt.Sprintf("%#v", got) != fmt.Sprintf("%#v", s.Resource) {
		t.Errorf("%#v was decoded as %#v, %v", s.Resource, got, err)
	}
}

// UnitText is the content of a minimal unit file.
const UnitText = "[Service]\nExecStart=/x\n"
