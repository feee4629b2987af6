package drain_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// nodeWithOneCPU returns a Ready node with the label "host".
func nodeWithOneCPU(name, spec string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {host: %[1]s}}, spec: {%s}, `+
		`status: {allocatable: {cpu: "1", pods: "9"}, conditions: [{type: Ready, status: "True"}]}}`, name, spec)
}

// webPod returns a Pod of the Deployment web.
func webPod(name, node, spec string) string {
	return strings.NewReplacer("nodeName: m1", "nodeName: "+node, "name: x,", "name: web-abc,").Replace(
		testPod(name, "ReplicaSet", ", labels: {app: web, pod-template-hash: abc}", spec))
}

func TestPlanAnnouncesPodsThatHaveNowhereToGo(t *testing.T) {
	const (
		moves     = "Pods: 1 (default/a) → moved to other nodes"
		taint     = "taints: [{key: gpu, effect: NoSchedule}]"
		large     = ", containers: [{name: c, resources: {requests: {cpu: 600m}}}]"
		port      = ", containers: [{name: c, ports: [{containerPort: 80, hostPort: 80}]}]"
		web       = "topologyKey: host, labelSelector: {matchLabels: {app: web}}"
		apart     = ", affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{" + web + "}]}}"
		spread    = ", topologySpreadConstraints: [{maxSkew: 1, whenUnsatisfiable: DoNotSchedule, " + web + "}]"
		neighbors = "excluded by Pod affinity, topology spread or host ports"
	)
	outage := func(why string) string {
		return "outage of Deployment default/web: 1 Pod → Pending (other nodes: 1 " + why + ")"
	}

	m2 := nodeWithOneCPU("m2", "")
	peer := webPod("b", "m2", "")
	for name, c := range map[string]struct {
		spec    string
		objects []string
		drain   drain.Drain
		want    string
	}{
		"room":      {spec: large, objects: []string{m2}, want: moves},
		"cordon":    {objects: []string{nodeWithOneCPU("m2", "unschedulable: true")}, want: outage("cordoned")},
		"not Ready": {objects: []string{strings.Replace(m2, "True", "False", 1)}, want: outage("not Ready")},
		"taint":     {objects: []string{nodeWithOneCPU("m2", taint)}, want: outage("tainted")},
		"toleration": {spec: ", tolerations: [{key: gpu, operator: Exists}]",
			objects: []string{nodeWithOneCPU("m2", taint)}, want: moves},
		"unreachable": {objects: []string{m2}, drain: drain.Drain{Unreachable: []string{"m2"}},
			want: outage("unreachable")},
		"both leave": {objects: []string{m2, peer}, drain: drain.Drain{Together: []string{"m1", "m2"}},
			want: outage("also drained")},
		"selector": {spec: ", nodeSelector: {host: m1}", objects: []string{m2},
			want: outage("excluded by node selector or affinity")},
		"volume": {spec: ", volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]", objects: []string{m2,
			"{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv1}, spec: {claimRef: {namespace: default, " +
				"name: data}, nodeAffinity: {required: {nodeSelectorTerms: [" +
				requires("host", "NotIn", "m2") + "]}}}}"},
			want: outage("without its volume")},
		"room for one": {spec: large, objects: []string{m2, webPod("b", "m1", large)},
			want: "partial " + outage("without free capacity") + "\n" + moves},
		"anti-affinity": {spec: apart, objects: []string{m2, peer}, want: "partial " + outage(neighbors)},
		"repelled":      {objects: []string{m2, webPod("b", "m2", apart)}, want: "partial " + outage(neighbors)},
		"no peer":       {spec: apart + spread + port, objects: []string{m2}, want: moves},
		"spread":        {spec: spread, objects: []string{m2, peer}, want: "partial " + outage(neighbors)},
		"host port": {spec: port, objects: []string{m2, webPod("b", "m2", port)},
			want: "partial " + outage(neighbors)},
		"affinity": {spec: strings.NewReplacer("Anti", "", "web", "db").Replace(apart), objects: []string{m2},
			want: outage(neighbors)},
	} {
		a, env, api := kubeapitest.Start(t)
		for _, o := range append(c.objects, nodeWithOneCPU("m1", "unschedulable: true"), webPod("a", "m1", c.spec)) {
			a.Put(o)
		}
		env.ShareReads()
		c.drain.API = api
		c.drain.Node = "m1"
		o, err := c.drain.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(c.drain.Diff(o)); err != nil || got != c.want {
			t.Errorf("%s: error %v, got\n%s\nwant\n%s", name, err, got, c.want)
		}
	}
}

func TestFailedForecastNeitherBlocksNorPromises(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(webPod("a", "m1", ""))
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasSuffix(r.URL.Path, "/nodes") {
			return &kubetest.Failure{Code: 403, Message: "denied"}
		}
		return nil
	})

	env.ShareReads()
	d := drain.Drain{API: api, Node: "m1"}
	o, err := d.Observe(t.Context(), env)
	if got := resourcetest.FormatChanges(d.Diff(o)); err != nil || !strings.Contains(got, "→ evicted (cannot check") {
		t.Errorf("Observe() error = %v, changes:\n%s\nwant an eviction whose outcome cannot be checked", err, got)
	}
}

func TestReportAnnouncesOutages(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(nodeWithOneCPU("m2", "unschedulable: true"))
	a.Put(webPod("a", "m1", ""))
	found, err := drain.Report{API: api, Nodes: []string{"m1", "m2"}}.Look(t.Context(), env)
	const want = "[outage of Deployment default/web during the drain of m1 (other nodes: 1 cordoned)]"
	if err != nil || fmt.Sprint(found) != want {
		t.Errorf("Look(m1, m2) = %v, %v; want %s", found, err, want)
	}
}

func TestSkippedDrainCordonsAndNamesWorkloads(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(unreachableNode)
	a.Put(webPod("a", "m1", ""))
	d := drain.Drain{API: api, Node: "m1", Returns: true, Reboot: true, CordonOnly: true}
	o, err := d.Observe(t.Context(), env)
	const want = "cordoned: no → yes (not drained; the outage affects Deployment default/web)"
	if got := resourcetest.FormatChanges(d.Diff(o)); err != nil || got != want {
		t.Errorf("Observe() error = %v, changes = %q; want %q", err, got, want)
	}

	resourcetest.Settled(t, d, env)
	if a.Object(m1).GetAnnotations()[drain.RebootingAnnotation] == "" || a.Object(podRef("a")) == nil {
		t.Error("the node is not cordoned, or its Pod was evicted")
	}
}

func TestDrainOfADeadNodeEvictsAndFailsAtOnce(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(unreachableNode)
	a.Put(webPod("a", "m1", ", terminationGracePeriodSeconds: 30"))
	env.Progress = func(m string) { t.Fatalf("the drain waits: %s", m) }
	err := resource.Ensure(t.Context(), env, drain.Drain{API: api, Node: "m1"})
	const advice = "kubectl taint node m1 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
	if err == nil || !strings.Contains(err.Error(), advice) || a.Object(podRef("a")).GetDeletionTimestamp() == nil {
		t.Errorf("got %v; the Pod is %v", err, a.Object(podRef("a")))
	}
}
