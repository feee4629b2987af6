package explain

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func find(t *testing.T, s Schema, path string) Field {
	t.Helper()
	f, err := s.Find(path)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestEveryFieldHasAnEffect(t *testing.T) {
	s, err := ReadSchema()
	if err != nil {
		t.Fatal(err)
	}

	for queue := find(t, s, "").Fields; len(queue) > 0; queue = queue[1:] {
		f := find(t, s, queue[0].Field)
		queue = append(queue, f.Fields...)
		switch {
		case len(f.Fields) > 0:
		case len(f.Effects) == 0:
			t.Errorf("%s has no effect: add it to EffectRules in internal/config/explain/effects.go", f.Field)
		case strings.Contains(f.What, "cannot be changed") && !slices.Contains(f.Effects, Refusal):
			t.Errorf("the description of %s forbids a change, but its effects are %v", f.Field, f.Effects)
		case len(f.Effects) > 1 && (slices.Contains(f.Effects, Refusal) || slices.Contains(f.Effects, Live)):
			t.Errorf("%s has the contradictory effects %v", f.Field, f.Effects)
		}
	}

	for _, rule := range EffectRules() {
		for _, path := range rule.Fields {
			find(t, s, path)
		}
	}
}

func TestFieldsThatRefuseChangesArePermanent(t *testing.T) {
	for _, rule := range EffectRules() {
		for _, path := range rule.Fields {
			isHeader := path == "apiVersion" || path == "kind"
			if rule.Effect == Refusal && !isHeader && !v1alpha1.IsPermanent(path) {
				t.Errorf("%s cannot be changed: add it to permanentFields in api/v1alpha1/refusal.go", path)
			}
		}
	}
}

func TestEffectsAreInherited(t *testing.T) {
	for path, want := range map[string][]Effect{
		"kubelet.maxPods": {Restart}, "pools.kubelet.rootDir": {Refusal}, "pools.name": {Live},
		"hosts.runtime.name": {Restart, Drain, Restricted}, "charts.timeout": {Live}, "name": {Restricted},
		"network.mtu": {Restart, NewPods}, "network.unknown": nil, "hosts.unknown": nil,
	} {
		if got := effectsOf(EffectRules(), path); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
