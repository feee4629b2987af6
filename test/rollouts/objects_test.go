//go:build programs

package rollouts

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// workloadLabel holds the name of a Pod's workload.
const workloadLabel = "app"

// ownKey names a node label or an extended resource that only this workload uses.
func (w workload) ownKey() string { return "example.com/" + w.Name }

// startsByLabel reports whether the Pods require a node label, which only workload.Node has until the run begins.
func (w workload) startsByLabel() bool { return w.Placement == together || w.Placement == sharedClaim }

func (w *world) createNodes() {
	for _, name := range w.nodeNames() {
		labels := fields{corev1.LabelHostname: name}
		capacity := fields{"cpu": "4", "memory": "8Gi", "pods": "110"}
		for _, app := range w.Workloads {
			switch {
			case app.startsByLabel() && app.Node == name:
				labels[app.ownKey()] = "true"
			case app.Placement == noRoom && app.Node == name:
				capacity[app.ownKey()] = app.Replicas
			case app.Placement == full:
				capacity[app.ownKey()] = 1
			}
		}

		status := nodeStatus(corev1.ConditionTrue, 0)
		status["capacity"] = capacity
		status["allocatable"] = capacity
		status["addresses"] = []fields{{"type": corev1.NodeInternalIP, "address": nodeAddress(name)}}
		w.api.create(nodes, "", name, fields{"metadata": fields{"labels": labels}, "status": status})
	}

	isTainted := func(n corev1.Node) bool { return len(n.Spec.Taints) > 0 }
	w.api.await(func() bool { return !slices.ContainsFunc(list[corev1.Node](w.api, nodes, ""), isTainted) },
		"the new nodes to lose their taints")
}

// nodeAddress returns a loopback address, to which nothing connects.
func nodeAddress(name string) string { return "127.0.1." + name[1:] }

// createWorkloads returns when the workloads are in the state in which the run finds them.
func (w *world) createWorkloads() {
	w.api.create(namespaces, "", w.Name, fields{})
	for _, app := range w.Workloads {
		w.api.create(serviceAccounts, w.Name, app.Name, fields{"automountServiceAccountToken": false})
		w.createVolume(app)
		w.api.create(app.Kind.apiKind(), w.Name, app.Name, fields{"spec": app.spec()})
		w.createBudget(app)
	}

	for _, app := range w.Workloads {
		w.api.await(func() bool { return w.hasStarted(app) }, "the Pods of %s", app.Name)
	}
	isOutdated := func(b policyv1.PodDisruptionBudget) bool {
		return int(b.Status.CurrentHealthy) != w.readyAtStart(w.workload(b.Name))
	}
	w.api.await(func() bool {
		return !slices.ContainsFunc(list[policyv1.PodDisruptionBudget](w.api, budgets, w.Name), isOutdated)
	}, "the status of the budgets")

	labels := fields{}
	for _, app := range w.Workloads {
		if app.startsByLabel() {
			labels[app.ownKey()] = "true"
		}
	}
	for _, node := range w.nodeNames() {
		must(w.t, w.api.patch(nodes, "", node, fields{"metadata": fields{"labels": labels}}))
	}
}

// hasStarted reports whether all Pods of a workload exist, and are ready or crashing as the scenario describes.
func (w *world) hasStarted(app workload) bool {
	wantReady := w.readyAtStart(app)
	wantPods := app.Replicas
	switch app.Kind {
	case daemonSet:
		wantPods = w.Nodes
	case statefulSet: // it creates no Pod after one that is not ready
		wantPods = min(wantPods, wantReady+1)
	}

	current := w.observer.state()
	return current.count(app.Name, isReady) == wantReady && current.count(app.Name, hasRestarted) == wantPods-wantReady
}

func (w workload) selector() fields { return fields{"matchLabels": fields{workloadLabel: w.Name}} }

func (w workload) spec() fields {
	template := fields{"metadata": fields{"labels": fields{workloadLabel: w.Name}}, "spec": w.podSpec()}
	switch w.Kind {
	case job:
		return fields{"template": template, "backoffLimit": 0}
	case daemonSet:
		return fields{"template": template, "selector": w.selector()}
	}
	return fields{"template": template, "selector": w.selector(), "replicas": w.Replicas}
}

func (w workload) podSpec() fields {
	container := fields{"name": "main", "image": "main", "readinessProbe": fields{
		"tcpSocket": fields{"port": 80}, "periodSeconds": 1, "failureThreshold": 1}}
	spec := fields{"serviceAccountName": w.Name, "containers": []fields{container}}
	if w.Kind == job {
		spec["restartPolicy"] = corev1.RestartPolicyNever
	}
	if w.NewPods == initializing {
		spec["initContainers"] = []fields{{"name": "init", "image": "init"}}
	}
	if w.Tolerant {
		spec["tolerations"] = []fields{{"operator": "Exists", "effect": "NoSchedule"}}
	}
	if w.startsByLabel() {
		spec["nodeSelector"] = fields{w.ownKey(): "true"}
	}

	switch w.Placement {
	case pinned:
		spec["nodeSelector"] = fields{corev1.LabelHostname: w.Node}
	case spread:
		spec["affinity"] = fields{"podAntiAffinity": fields{"requiredDuringSchedulingIgnoredDuringExecution": []fields{
			{"topologyKey": corev1.LabelHostname, "labelSelector": w.selector()}}}}
	case full, noRoom:
		container["resources"] = fields{"limits": fields{w.ownKey(): 1}}
	case localVolume, sharedClaim:
		spec["volumes"] = []fields{{"name": "data", "persistentVolumeClaim": fields{"claimName": w.Name}}}
	}
	return spec
}

func (w *world) createVolume(app workload) {
	name := w.Name + "-" + app.Name
	size := fields{"storage": "1Gi"}
	modes := []string{"ReadWriteOnce"}
	volume := fields{"capacity": size, "accessModes": modes}
	switch app.Placement {
	case localVolume:
		volume["local"] = fields{"path": "/data"}
		volume["nodeAffinity"] = fields{"required": fields{"nodeSelectorTerms": []fields{{"matchExpressions": []fields{
			{"key": corev1.LabelHostname, "operator": "In", "values": []string{app.Node}}}}}}}
	case sharedClaim:
		volume["csi"] = fields{"driver": "disks.example.com", "volumeHandle": name}
	default:
		return
	}

	w.api.create(volumes, "", name, fields{"spec": volume})
	w.api.create(claims, w.Name, app.Name,
		fields{"spec": fields{"volumeName": name, "accessModes": modes, "resources": fields{"requests": size}}})
}

func (w *world) createBudget(app workload) {
	maxUnavailable, exists := map[budget]int{openBudget: 1, operatorBudget: 1, closedBudget: 0}[app.Budget]
	if exists {
		w.api.create(budgets, w.Name, app.Name,
			fields{"spec": fields{"selector": app.selector(), "maxUnavailable": maxUnavailable}})
	}
	if app.Budget == operatorBudget {
		w.startOperator(app)
	}
}

// startOperator opens a workload's budget once one of its Pods has been evicted.
func (w *world) startOperator(app workload) {
	opened := false
	watch(w.api, pods, w.Name, func(pod *corev1.Pod, _ bool) {
		if opened || pod.Labels[workloadLabel] != app.Name || !isEvicted(pod) {
			return
		}
		opened = true
		w.journal.printf("operator: open the budget of %s", app.Name)
		err := w.api.patch(budgets, w.Name, app.Name, fields{"spec": fields{"maxUnavailable": app.Replicas}})
		if err != nil {
			w.t.Errorf("opening the budget of %s: %v", app.Name, err)
		}
	})
}

// breakNewPods gives each workload's future Pods their fate.
func (w *world) breakNewPods() {
	w.kubelets.beginRun()
	for _, app := range w.Workloads {
		if app.NewPods == rejected { // the API server rejects a Pod whose ServiceAccount is missing
			must(w.t, w.api.of(serviceAccounts, w.Name).Delete(w.t.Context(), app.Name, metav1.DeleteOptions{}))
		}
	}
}

func (w *world) changeWorkload(a action) error {
	k := w.workload(a.Workload).Kind.apiKind()
	switch a.Verb {
	case scale:
		return w.api.patch(k, w.Name, a.Workload, fields{"spec": fields{"replicas": a.Replicas}})
	case redeploy:
		template := fields{"metadata": fields{"annotations": fields{"example.com/revision": "2"}}}
		return w.api.patch(k, w.Name, a.Workload, fields{"spec": fields{"template": template}})
	case remove:
		return w.api.of(k, w.Name).Delete(w.t.Context(), a.Workload, metav1.DeleteOptions{})
	}
	return fmt.Errorf("unknown verb %q", a.Verb)
}

// deleteObjects frees the control plane for the next scenario.
func (w *world) deleteObjects() {
	deleteAll := func(k apiKind, namespace string) {
		now := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)),
			PropagationPolicy: new(metav1.DeletePropagationBackground)}
		must(w.t, w.api.of(k, namespace).DeleteCollection(w.t.Context(), now, metav1.ListOptions{}))
	}

	for _, k := range []apiKind{deployment.apiKind(), replicaSets, statefulSet.apiKind(), daemonSet.apiKind(),
		job.apiKind(), budgets, serviceAccounts, claims} {
		deleteAll(k, w.Name)
	}
	deleteAll(volumes, "")
	deleteAll(nodes, "")
	w.api.await(func() bool {
		deleteAll(pods, w.Name)
		return len(list[corev1.Pod](w.api, pods, w.Name)) == 0
	}, "the deletion of the Pods")
}
