package upgrade

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The tests are in an external package, because their fixtures import this one.

func CheckSettings(c component.Context, b *bundle.Bundle) []plan.Finding { return settings(c, b) }

func CheckFlags(b *bundle.Bundle, of, program, field string, args map[string]string) []plan.Finding {
	s := settingsCheck{bundle: b}
	s.flags(of, program, field, args)
	return s.problems
}

func CheckConfig(b *bundle.Bundle, program, field, kind string, config map[string]any) []plan.Finding {
	s := settingsCheck{bundle: b}
	s.config(program, field, kind, config)
	return s.problems
}
