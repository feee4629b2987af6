package drain_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestPlanNamesServicesWithoutPreStop(t *testing.T) {
	const (
		note = "Services without a preStop delay: default/web → may drop requests"
		hook = "[{name: c, lifecycle: {preStop: {sleep: {seconds: 5}}}}]"
	)
	for name, c := range map[string]struct {
		// edits holds pairs of old and new text, which change a Service and its two Pods.
		edits []string
		want  string
	}{
		"no hook":           {want: note},
		"hook":              {edits: []string{"containers: []", "containers: " + hook}},
		"hook of a sidecar": {edits: []string{"containers: []", "initContainers: " + hook}},
		"headless":          {edits: []string{"10.96.0.9", "None"}},
		"no selector":       {edits: []string{"selector: {app: web}", "selector: {}"}},
		"other Pods":        {edits: []string{"selector: {app: web}", "selector: {app: web, tier: db}"}},
		"other namespace":   {edits: []string{"name: web, namespace: default", "name: web, namespace: shop"}},
		"not ready":         {edits: []string{`"True"`, `"False"`}},
		"only replica":      {edits: []string{"name: b, uid: b", "name: a, uid: a", "nodeName: m2", "nodeName: m1"}},
		"not evicted":       {edits: []string{"kind: ReplicaSet", "kind: DaemonSet"}},
		"CoreDNS":           {edits: []string{"name: web,", "name: kube-dns,", "default", "kube-system"}},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(nodeWithOneCPU("m1", "unschedulable: true"))
		a.Put(nodeWithOneCPU("m2", ""))
		const spec = ", restartPolicy: Always, containers: []"
		for _, object := range []string{webPod("a", "m1", spec), webPod("b", "m2", spec),
			"{apiVersion: v1, kind: Service, metadata: {name: web, namespace: default}, " +
				"spec: {clusterIP: 10.96.0.9, selector: {app: web}}}"} {
			a.Put(strings.NewReplacer(c.edits...).Replace(object))
		}

		env.ShareReads()
		d := drain.Drain{API: api, Node: "m1"}
		o, err := d.Observe(t.Context(), env)
		got := ""
		for line := range strings.Lines(resourcetest.FormatChanges(d.Diff(o))) {
			if strings.Contains(line, "preStop") {
				got += strings.TrimSpace(line)
			}
		}
		if err != nil || got != c.want {
			t.Errorf("%s: Observe() error = %v, note = %q; want %q", name, err, got, c.want)
		}
	}
}
