package run

import (
	"cmp"
	"maps"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// summarize is like describe, but uses the short form of each reason. If no reason has one, it only names the
// subjects of several failing probes, and returns "" for a single one.
func summarize(probes []resource.Probe, unhealthy condition.Set) string {
	short := condition.Set{}
	for id, c := range unhealthy {
		c.Message = cmp.Or(c.Summary, c.Message)
		short[id] = c
	}

	unchanged := maps.Equal(short, unhealthy)
	switch {
	case unchanged && len(unhealthy) > 1:
		return awaited(probes, unhealthy) + " not healthy yet"
	case unchanged:
		return ""
	case len(probes) == 1: // the first line of the wait has named the subject
		return strings.TrimPrefix(describe(short), kinds.Display(probes[0].ID())+": ")
	}
	return describe(short)
}
