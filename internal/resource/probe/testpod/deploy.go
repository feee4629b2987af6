package testpod

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// Port is the port of the test Service and its Pod.
	Port = 8080
	// pruneTime limits the wait for the Pods of deleted DaemonSets. It exceeds the default grace period.
	pruneTime = 35 * time.Second
)

// Deploy creates a Deployment and a Service, and waits until the Pod runs. Its result is a Started. Unlike Start, it
// needs the controllers and the scheduler.
type Deploy struct {
	API kubeapi.API `json:"api"`
	// Name must be unique, so that no cache or stale rule can serve the test.
	Name  string `json:"name"`
	Node  string `json:"node"`
	Image string `json:"image"`
	// MaxPods is the number of Pods that the node accepts.
	MaxPods int64 `json:"maxPods"`
	// NodePort selects a NodePort Service, if kube-proxy is installed and the API grants one.
	NodePort bool       `json:"nodePort,omitempty"`
	Policy   PolicyMode `json:"policy,omitempty"`
	// Patience extends the time limit for the Pod's start; see Start.
	Patience time.Duration `json:"patience,omitempty"`
}

// NodePort describes the NodePort of a test Service.
type NodePort struct {
	Port uint16 `json:"port"`
	// Proxy holds the settings that kube-proxy has now. Before a change, they differ from the cluster file's.
	Proxy ProxySettings `json:"proxy"`
}

// ProxySettings holds the part of a KubeProxyConfiguration that restricts NodePorts.
type ProxySettings struct {
	NodePortAddresses []string `json:"nodePortAddresses,omitempty"`
}

// ParseProxySettings reads a KubeProxyConfiguration.
func ParseProxySettings(config string) (ProxySettings, error) {
	var s ProxySettings
	err := yaml.Unmarshal([]byte(config), &s)
	return s, err
}

// ID is named after the Deployment.
func (d Deploy) ID() resource.ID { return resource.ID{Kind: "test-deploy", Name: d.Name} }

// Look creates the test Deployment and Service, waits until the Pod runs, and returns a Started. A failed test is part
// of that result; Look returns an error only if the API does not work.
func (d Deploy) Look(ctx context.Context, env *resource.Env) (Started, error) {
	c, err := d.API.Open(ctx, env)
	if err != nil {
		return Started{}, err
	}
	podCount, err := d.awaitPruned(ctx, env, c)
	if err != nil {
		return Started{}, err
	}
	if int64(podCount) >= d.MaxPods { // on a full node, the scheduler might preempt another Pod for the test
		return Started{Failure: condition.New(condition.NodeFull, "", d.Node+" has no room for another Pod")}, nil
	}

	proxySettings, err := d.create(ctx, c)
	if err != nil {
		return rejected("a new Deployment or Service", err)
	}
	policy := createPolicy(ctx, c, d.Name, d.Policy)

	// Each poll that reads the state overwrites these initial values.
	started := Started{Failure: condition.New(condition.NotChecked, "", "the API did not respond in time")}
	subject := deploymentRef(d.Name) // the object whose events explain a failure
	err = awaitStages(ctx, env, d.Patience, func(ctx context.Context) (stage, string, error) {
		current, ref, err := d.observe(ctx, c)
		if err != nil {
			return ended, "", err
		}
		started = current
		subject = ref
		started.NodePort.Proxy = proxySettings
		started.Policy = policy
		return stageOf(current.Failure, current.hasSandbox), current.Failure.Message, nil
	})
	if failure := started.Failure; failure.Failed() && err == nil {
		started.Failure = condition.New(failure.Reason, "",
			"a new Deployment does not start: "+c.Explain(ctx, failure.Message, env.Kernel.Now(), subject))
	}
	return started, err
}

// awaitPruned waits at most pruneTime until the node runs no Pod of a deleted DaemonSet. Otherwise, a kube-proxy that
// is about to stop could make the test Service work, and so hide a fault. It returns the number of the node's Pods that
// have not terminated.
func (d Deploy) awaitPruned(ctx context.Context, env *resource.Env, c *kube.Client) (count int, err error) {
	_, err = resource.Poll(ctx, env, time.Second, pruneTime, func(ctx context.Context) (string, error) {
		pods, err := c.PodsOn(ctx, d.Node)
		if err != nil {
			return "", err
		}
		pods = slices.DeleteFunc(pods, kube.IsTerminated)
		count = len(pods)
		for _, pod := range pods {
			if owner := metav1.GetControllerOfNoCopy(pod); owner != nil && owner.Kind == "DaemonSet" {
				ref := kube.Ref{APIVersion: owner.APIVersion, Kind: owner.Kind, Namespace: pod.Namespace,
					Name: owner.Name}
				if _, err := c.GetMetadata(ctx, ref); kube.IsNotFound(err) {
					return "Pod " + kube.NameOf(pod) + " is terminating", nil
				}
			}
		}
		return "", nil
	})
	return count, err
}

// create creates the objects, and returns kube-proxy's settings if the Service has a NodePort. It does without one
// after any error, because a quota, a policy or a full port range must not prevent the rest of the test.
func (d Deploy) create(ctx context.Context, c *kube.Client) (ProxySettings, error) {
	if d.NodePort {
		proxy, err := readProxySettings(ctx, c)
		if err == nil && d.createAs(ctx, c, corev1.ServiceTypeNodePort) == nil {
			return proxy, nil
		}
	}
	return ProxySettings{}, d.createAs(ctx, c, corev1.ServiceTypeClusterIP)
}

func readProxySettings(ctx context.Context, c *kube.Client) (ProxySettings, error) {
	config, err := c.ConfigMap(ctx, metav1.NamespaceSystem, "kube-proxy")
	if err != nil {
		return ProxySettings{}, err
	}
	return ParseProxySettings(config.Data["config.conf"])
}

// createAs creates a Service of the given type and the Deployment. It selects the node as a DaemonSet does, so that the
// scheduler binds the Pod even if the node is cordoned.
func (d Deploy) createAs(ctx context.Context, c *kube.Client, serviceType corev1.ServiceType) error {
	type fields = map[string]any
	start := Start{Name: d.Name, Node: d.Node, Image: d.Image}
	spec := start.podSpec()
	labels := fields{Label: "true", kube.TestLabel: d.Name}
	delete(spec, "nodeName")      // it would bypass the scheduler
	delete(spec, "restartPolicy") // a Deployment allows only the default, Always

	onNode := fields{"matchFields": []any{fields{"key": "metadata.name", "operator": "In", "values": []any{d.Node}}}}
	spec["affinity"] = fields{"nodeAffinity": fields{
		"requiredDuringSchedulingIgnoredDuringExecution": fields{"nodeSelectorTerms": []any{onNode}}}}
	return start.createExpiring(ctx, c,
		object(serviceRef(d.Name), fields{"type": string(serviceType), "selector": labels,
			"ports": []any{fields{"port": int64(Port)}}}),
		object(deploymentRef(d.Name), fields{"selector": fields{"matchLabels": labels},
			"template": fields{"metadata": fields{"labels": labels}, "spec": spec}}))
}

// observe returns either the addresses of the test Pod and its Service, or the reason why the Pod is not usable yet.
// The result subject is the object whose events explain that reason.
func (d Deploy) observe(ctx context.Context, c *kube.Client) (started Started, subject kube.Ref, err error) {
	pods, err := c.Pods(ctx, metav1.NamespaceSystem, kube.TestLabel+"="+d.Name, kube.Current)
	if err != nil {
		return started, subject, err
	}
	if len(pods) == 0 {
		started.Failure, err = d.creationFailure(ctx, c)
		return started, deploymentRef(d.Name), err
	}

	pod := pods[0] // the Deployment has one replica
	started.hasSandbox = hasSandbox(pod)
	started.Failure = cmp.Or(schedulingFailure(pod), stateOf(pod))
	if started.Failure.Failed() {
		return started, podRef(pod.Name), nil
	}

	service, err := c.Read[corev1.Service](ctx, serviceRef(d.Name))
	if err != nil {
		return started, subject, err
	}
	started.UID = string(pod.UID)
	for _, p := range service.Spec.Ports { // the test Service has one port
		started.NodePort.Port = uint16(p.NodePort)
	}

	// A dual-stack Pod has two addresses. Use the one in the Service's IP family.
	started.Service, err = netip.ParseAddr(service.Spec.ClusterIP)
	for _, ip := range pod.Status.PodIPs {
		if address, parseErr := netip.ParseAddr(ip.IP); parseErr == nil && address.Is6() == started.Service.Is6() {
			started.Address = address
		}
	}

	if !started.Address.IsValid() {
		started.Failure = condition.New(condition.Starting, "", "its Pod has no address in the Service's IP family")
	}
	return started, podRef(pod.Name), err
}

// creationFailure returns the reason why the Deployment has no Pod.
func (d Deploy) creationFailure(ctx context.Context, c *kube.Client) (condition.Condition, error) {
	deployment, err := c.Read[struct {
		Status struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}](ctx, deploymentRef(d.Name))
	if err != nil {
		return condition.Condition{}, err
	}

	for _, s := range deployment.Status.Conditions {
		if s.Reason == "FailedCreate" || s.Reason == "ReplicaSetCreateError" {
			return condition.New(condition.Denied, "", kube.OneLine(s.Message)), nil
		}
	}
	return condition.New(condition.NotProcessed, "", "the controller manager creates no Pod for it"), nil
}

func schedulingFailure(pod *corev1.Pod) condition.Condition {
	switch c := kube.PodCondition(pod, corev1.PodScheduled); {
	case pod.Spec.NodeName != "":
		return condition.Condition{}
	case c.Reason == corev1.PodReasonUnschedulable, c.Reason == corev1.PodReasonSchedulingGated:
		return condition.New(condition.NodeFull, "", kube.OneLine(c.Message))
	}
	return condition.New(condition.NotProcessed, "", "the scheduler does not bind its Pod")
}

// Undeploy deletes the objects of Deploy, and waits briefly until the Pod is gone. Its result is true.
type Undeploy struct {
	API  kubeapi.API `json:"api"`
	Name string      `json:"name"`
}

// ID is named after the Deployment.
func (u Undeploy) ID() resource.ID { return resource.ID{Kind: "test-undeploy", Name: u.Name} }

// Look deletes the test Deployment, Service and NetworkPolicy, and waits at most stopTime for the Pod to disappear. It
// deletes their owner, an expiring Job, last, so that the garbage collector still removes them if a deletion fails. The
// result true is only a placeholder.
func (u Undeploy) Look(ctx context.Context, env *resource.Env) (bool, error) {
	c, err := u.API.Open(ctx, env)
	if err != nil {
		return false, err
	}

	for _, ref := range []kube.Ref{deploymentRef(u.Name), serviceRef(u.Name), policyRef(u.Name), ownerRef(u.Name)} {
		if err := c.Delete(ctx, ref); err != nil {
			return false, err
		}
	}

	_, err = resource.Poll(ctx, env, pollEvery, stopTime, func(ctx context.Context) (string, error) {
		pods, err := c.Pods(ctx, metav1.NamespaceSystem, kube.TestLabel+"="+u.Name, kube.Current)
		if len(pods) == 0 {
			return "", err
		}
		return "the test Pod is terminating", err
	})
	return true, err
}
