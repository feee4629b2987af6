package status

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// checkResults holds the results of the kubehealth reports.
type checkResults struct {
	leases      []kubehealth.Lease
	rejected    []kubehealth.RejectedPod
	pods        kubehealth.Pods
	blocked     []kubehealth.BlockedWorkload
	webhooks    []kubehealth.Webhook
	conversions []kubehealth.Conversion
	apiServices []kubehealth.APIService
	namespaces  []kubehealth.StuckNamespace
	// leasesError makes the report of the Leases fail.
	leasesError error
}

func healthyChecks() checkResults {
	l := kubehealth.Lease{Fresh: true, Exists: true, Holder: "cp2_5e0c", HeldFor: time.Hour, Duration: 15 * time.Second}
	return checkResults{leases: []kubehealth.Lease{l, l}}
}

func (r checkResults) found() (f resource.Found) {
	f.Add(kubehealth.LeasesReport{}.ID(), r.leases, r.leasesError)
	f.Add(kubehealth.AdmissionReport{}.ID(), r.rejected, nil)
	f.Add(kubehealth.PodsReport{}.ID(), r.pods, nil)
	f.Add(kubehealth.WorkloadsReport{}.ID(), r.blocked, nil)
	f.Add(kubehealth.WebhooksReport{}.ID(), r.webhooks, nil)
	f.Add(kubehealth.ConversionsReport{}.ID(), r.conversions, nil)
	f.Add(kubehealth.APIServicesReport{}.ID(), r.apiServices, nil)
	f.Add(kubehealth.NamespacesReport{}.ID(), r.namespaces, nil)
	return f
}

func TestCheckFindings(t *testing.T) {
	const (
		failedCall = `Internal error occurred: failed calling webhook "dead.example.com": service "gone" not found`
		named      = "webhook dead.example.com of ValidatingWebhookConfiguration dead"
		remove     = `"kubectl delete validatingwebhookconfiguration dead"`
	)
	dead := func(w *world, requests ...kubehealth.Request) *kubehealth.Webhook {
		w.checked.webhooks = []kubehealth.Webhook{{Kind: "ValidatingWebhookConfiguration", Configuration: "dead",
			Name: "dead.example.com", Problem: "Service a/gone does not exist", FailsClosed: true,
			Intercepts: requests}}
		return &w.checked.webhooks[0]
	}

	stale := func(w *world, i int) *kubehealth.Lease {
		l := &w.checked.leases[i]
		l.Fresh = false
		l.Age = 74 * time.Second
		return l
	}

	reject := func(w *world, namespace, workload string, cause condition.Reason, message string) {
		w.checked.rejected = append(w.checked.rejected, kubehealth.RejectedPod{Namespace: namespace, Workload: workload,
			Condition: condition.Condition{Reason: cause, Message: message}})
	}
	web := kubehealth.StuckPods{Count: 3, Namespace: "shop", Name: "web"}
	noSandbox := func(w *world, nodeAtFault bool) {
		w.checked.pods.StartFailures = []kubehealth.StartFailure{
			{Node: "w1", Stage: kubehealth.Sandbox, NodeAtFault: nodeAtFault, StuckPods: web}}
	}

	blocked := func(w *world, failure string) {
		w.checked.blocked = []kubehealth.BlockedWorkload{
			{Ref: kube.Ref{Kind: "Deployment", Namespace: "shop", Name: "web"}, Failure: failure}}
	}
	metrics := func(w *world, age time.Duration) {
		w.checked.apiServices = []kubehealth.APIService{{Name: "v1beta1.metrics.k8s.io", UnchangedFor: age,
			Service: kubehealth.Service{Namespace: "kube-system", Name: "metrics-server"}}}
	}

	taint := func(w *world) {
		for i := range w.nodes {
			w.nodes[i].Taints = []string{controlPlaneTaint}
			if i >= 3 {
				w.nodes[i].Taints = []string{"gpu:NoSchedule"}
			}
		}
	}

	controllers := func(value string) func(*world) {
		return func(w *world) {
			h := w.hosts["cp2"]
			h.Kubernetes.Settings = map[string]string{facts.Controllers: value}
			w.hosts["cp2"] = h
		}
	}

	taintWorkers := func(name string) func(*world) {
		return func(w *world) {
			taint(w)
			w.nodes[3].Taints, w.nodes[4].Taints = []string{name}, []string{name}
		}
	}

	for _, c := range []struct {
		name    string
		breaks  func(w *world)
		healthy bool
		want    []string
	}{
		{"webhook on Leases", func(w *world) {
			dead(w, kubehealth.RenewLeaderLeases)
			r := &condition.Condition{Reason: condition.WebhookFailed, Message: failedCall}
			stale(w, 0).Rejection, stale(w, 1).Rejection = r, r
			w.checked.pods.Unscheduled = web
			w.addons["rollout Deployment kube-system/coredns"] = condition.New(condition.NotReady,
				"Deployment kube-system/coredns", "0 of 2 Pods are available")
		}, false, []string{
			"kube-system/kube-controller-manager is stale (last renewed 74s ago by cp2_5e0c); updates are blocked by " +
				named, remove, "Fix the problems above first"}},
		{"webhook that exempts administrators", func(w *world) {
			dead(w, kubehealth.RenewLeaderLeases).Selective = true
			stale(w, 1)
		}, false, []string{"may be blocked by " + named}},
		{"workload without a ready replica", func(w *world) {
			blocked(w, "")
			w.checked.blocked[0].Unready = true
		}, true, []string{`Deployment shop/web has no ready replica. "kubectl -n shop describe pods"`}},
		{"essential controller off", controllers("*,-endpointslice"), false,
			[]string{"Services do not reach new Pods"}},
		{"optional controller off", controllers("*,-tokencleaner,-endpointslice-mirroring-controller"), true, nil},
		{"absent Lease", func(w *world) { w.checked.leases[1] = kubehealth.Lease{} },
			false, []string{`does not exist. "kubewright logs cp1 kube-scheduler"`}},
		{"Lease held for a day", func(w *world) { stale(w, 1).Duration = 24 * time.Hour },
			false, []string{"delete lease kube-scheduler"}},
		{"Lease named in a file", func(w *world) {
			w.cluster.Scheduler.ExtraArgs = map[string]string{"config": "/etc/scheduler.yaml"}
			stale(w, 1)
		}, true, []string{"may have no leader"}},
		{"failed report", func(w *world) { w.checked.leasesError = errors.New("timeout") },
			false, []string{"could not check leader Leases: timeout"}},
		{"webhook on Pods", func(w *world) {
			dead(w, kubehealth.CreatePods)
			reject(w, "default", "", condition.WebhookFailed, failedCall)
			reject(w, "kube-system", "", condition.WebhookFailed, failedCall)
			reject(w, "kube-system", "DaemonSet kube-system/kube-proxy", condition.WebhookFailed, failedCall)
			blocked(w, failedCall)
		}, false, []string{"new Pods in namespaces default, kube-system are rejected by " + named}},
		{"webhook that hangs", func(w *world) {
			hook := dead(w, kubehealth.CreatePods)
			hook.Problem = ""
			hook.LongTimeout = true
			reject(w, "default", "", condition.NoResponse, "no response")
		}, false, []string{remove}},
		{"slow API", func(w *world) {
			dead(w, kubehealth.CreatePods).Problem = ""
			reject(w, "default", "", condition.NoResponse, "no response")
		}, false, []string{"could not check Pod admission: no response"}},
		{"policy and quota", func(w *world) {
			reject(w, "default", "", condition.Denied, "needs a label")
			reject(w, "kube-system", "DaemonSet kube-system/kube-proxy", condition.OverQuota, "exceeded quota")
			reject(w, "new", "", condition.DependencyMissing, "no ServiceAccount")
		}, true, nil},
		{"policy against an add-on", func(w *world) {
			reject(w, "kube-system", "DaemonSet x", condition.Denied, "no")
		}, true, []string{"a new Pod of DaemonSet x would be denied"}},
		{"missing ServiceAccount", func(w *world) {
			reject(w, "kube-system", "DaemonSet x", condition.DependencyMissing, "not found")
		}, false, []string{`Run "kubewright apply" to restore`}},
		{"webhook on some Pods", func(w *world) { dead(w, kubehealth.CreatePods); blocked(w, failedCall) },
			false, []string{"Deployment shop/web cannot create Pods because of " + named}},
		{"old FailedCreate", func(w *world) { blocked(w, failedCall) },
			true, []string{"rollout restart deployment web"}},
		{"ignored Deployment", func(w *world) { blocked(w, "") }, false, []string{"not processed Deployment shop/web"}},
		{"webhook on bindings", func(w *world) { dead(w, kubehealth.BindPods) },
			false, []string{"blocks the scheduling of Pods"}},
		{"webhook that fails open", func(w *world) { dead(w, kubehealth.BindPods).FailsClosed = false },
			true, []string{"failurePolicy: Ignore"}},
		{"conversion", func(w *world) {
			w.checked.conversions = []kubehealth.Conversion{{Definitions: []string{"a.example.com"}, Problem: "gone"}}
		}, true, []string{"a.example.com cannot be called: gone"}},
		{"ignored Pods", func(w *world) { w.checked.pods.Unscheduled = web },
			false, []string{`shop/web and 2 more for over a minute. "kubewright logs cp2 kube-scheduler"`}},
		{"new leader", func(w *world) { w.checked.pods.Unscheduled, w.checked.leases[1].HeldFor = web, time.Second },
			true, nil},
		{"sandboxes", func(w *world) { noSandbox(w, true) }, false, []string{"w1: the node cannot start Pods"}},
		{"one Pod's sandbox", func(w *world) { noSandbox(w, false) }, true, []string{"the Pod's own settings"}},
		{"sandboxes on a dead node", func(w *world) { noSandbox(w, true); w.nodes[3].Ready = false },
			false, []string{"NotReady"}},
		{"shared address", func(w *world) {
			w.checked.pods.Shared = []kubehealth.SharedAddress{{Address: "10.244.3.2", Pods: []kubehealth.PodOnNode{
				{Namespace: "a", Name: "x", Node: "w1"}, {Namespace: "b", Name: "y", Node: "w1"}}}}
		}, false, []string{"w1: 2 Pods have the same IP address, 10.244.3.2: a/x on w1, b/y on w1"}},
		{"starting add-on API", func(w *world) { metrics(w, time.Minute) }, true, nil},
		{"dead add-on API", func(w *world) { metrics(w, time.Hour) }, true, []string{"the Pods of metrics-server"}},
		{"namespace behind a dead API", func(w *world) {
			w.checked.apiServices = []kubehealth.APIService{{Name: "v1.a.example.com"}, {Name: "v1.b.example.com"}}
			w.checked.namespaces = []kubehealth.StuckNamespace{
				{Name: "old", DiscoveryFails: true, Conditions: []string{"b.example.com/v1: stale"}}}
		}, true, []string{"v1.a.example.com is not", "v1.b.example.com is not", "delete apiservice v1.b.example.com"}},
		{"many namespaces", func(w *world) {
			for i := range 100 {
				w.checked.namespaces = append(w.checked.namespaces, kubehealth.StuckNamespace{Name: fmt.Sprint("n", i)})
			}
		}, true, []string{"n0", "n1", "n2", "n3", "n4", "95 more namespaces"}},
		{"all workers cordoned", func(w *world) { taint(w); w.nodes[3].Cordoned, w.nodes[4].Cordoned = true, true },
			false, []string{"no node accepts new Pods: w1 is cordoned, w2 is cordoned", "cordoned", "cordoned"}},
		{"all workers tainted", taint, false, []string{`"kubectl taint node w1 gpu:NoSchedule-"`}},
		{"control plane taint on workers", taintWorkers(controlPlaneTaint),
			false, []string{"kubectl taint node w1 " + controlPlaneTaint + "-"}},
		{"workers out of service", taintWorkers(outOfServiceKey + ":NoExecute"),
			false, []string{"w1 has the taint " + outOfServiceKey}},
		{"workers without a network", taintWorkers(noNetworkTaint),
			false, []string{"w1 has the condition NetworkUnavailable"}},
		{"taint that the node controller is about to remove", taintWorkers("node.kubernetes.io/not-ready:NoExecute"),
			true, nil},
		{"taint in the cluster file", func(w *world) {
			taint(w)
			w.cluster.Hosts[4].Taints = []v1alpha1.Taint{{Key: "gpu", Effect: v1alpha1.NoSchedule}}
		}, true, nil},
		{"disk pressure", func(w *world) { w.nodes[3].Pressure = []string{"DiskPressure"} },
			false, []string{"DiskPressure. Free disk space"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			c.breaks(w)
			w.findsOnly(t, c.healthy, c.want...)
		})
	}
}

func TestCheckThatCouldNotRunIsUnknown(t *testing.T) {
	w := newWorld(t)
	w.checked.leasesError = errors.New("timeout")
	s := w.look()
	if s.Checks[0] != (CheckStatus{"leases", Unknown, "timeout"}) || s.Checks[1].State != Healthy ||
		s.Leases[0].State != Unknown {
		t.Errorf("after a timeout for Leases, the checks are %+v and the Leases %+v; want only the Leases unknown",
			s.Checks, s.Leases)
	}
}

func TestElectionsFollowFlags(t *testing.T) {
	w := newWorld(t)
	w.cluster.Scheduler.ExtraArgs = map[string]string{"leader-elect-resource-name": "mine",
		"leader-elect-lease-duration": "2m"}
	for _, pods := range w.pods {
		pods[1].Unhealthy = condition.New(condition.Crashed, "kube-controller-manager", "exited")
	}

	w.look()
	want := []kubehealth.Election{
		{Namespace: "kube-system", Name: controllerManager, Duration: 15 * time.Second, Wait: kubehealth.RenewalWait},
		{Namespace: "kube-system", Name: "mine", Duration: 2 * time.Minute, Wait: kubehealth.MaxLeaseWait},
	}
	if got := w.checkReports(kubeapi.API{})[0].(kubehealth.LeasesReport).Elections; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
