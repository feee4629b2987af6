package testpod

import (
	"context"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

const (
	// deniedPort is a port that the policy of a test Pod does not admit.
	deniedPort = 8081
	// enforceTime limits the wait for a node to enforce a new policy. That usually takes less than the Pod's start.
	enforceTime = 8 * time.Second
)

// PolicyMode states when a test Pod gets a NetworkPolicy of its own. That policy allows all outgoing traffic, and
// incoming connections to the port of the test Service. The zero value stands for never.
type PolicyMode string

const (
	// PolicyIfIsolated creates the policy only if the user's policies isolate the Pod, because every node has to
	// process a new policy.
	PolicyIfIsolated PolicyMode = "if-isolated"
	// PolicyAlways prepares the Pod as the server of Enforce.
	PolicyAlways PolicyMode = "always"
)

// PolicyState describes what keeps a test Pod's own policy from deciding about its traffic.
type PolicyState struct {
	// Missing is the reason why the policy could not be created.
	Missing string `json:"missing,omitempty"`
	// OpenedBy names the user's policies that may allow connections to the denied port.
	OpenedBy []string `json:"openedBy,omitempty"`
}

func policyRef(name string) kube.Ref { return systemRef("networking.k8s.io/v1", "NetworkPolicy", name) }

// createPolicy creates the policy for the Pod of the named test, whose owner must exist. A failure is only recorded,
// because a quota or an admission policy must not prevent the rest of the test.
func createPolicy(ctx context.Context, c *kube.Client, name string, mode PolicyMode) PolicyState {
	if mode == "" {
		return PolicyState{}
	}

	pod := &corev1.Pod{Namespace: metav1.NamespaceSystem, Labels: labelsOf(name)}
	isolated := false
	var opening []*kube.NetworkPolicy
	denied := corev1.ContainerPort{Protocol: corev1.ProtocolTCP, ContainerPort: deniedPort}
	err := c.EachNetworkPolicy(ctx, pod.Namespace, func(p *kube.NetworkPolicy) {
		isolated = isolated || p.Isolates(pod, kube.Ingress) || p.Isolates(pod, kube.Egress)
		if p.Isolates(pod, kube.Ingress) && kube.AccessTo(denied, p) != kube.Closed {
			opening = append(opening, p)
		}
	})
	if err == nil && (isolated || mode == PolicyAlways) {
		err = applyPolicy(ctx, c, name)
	}
	if err != nil {
		return PolicyState{Missing: kube.OneLine(err.Error())}
	}
	return PolicyState{OpenedBy: kube.PolicyNames(opening)}
}

func applyPolicy(ctx context.Context, c *kube.Client, name string) error {
	owner, err := c.Get(ctx, ownerRef(name))
	if err != nil {
		return err
	}
	type fields = map[string]any
	return applyOwned(ctx, c, owner, object(policyRef(name), fields{
		"podSelector": fields{"matchLabels": fields{kube.TestLabel: name}},
		"policyTypes": []any{kube.Ingress, kube.Egress},
		"ingress":     []any{fields{"ports": []any{fields{"protocol": "TCP", "port": int64(Port)}}}},
		"egress":      []any{fields{}},
	}))
}

// Enforce tests whether a node enforces NetworkPolicies. Its result is an Enforced. It connects from one test Pod to
// two ports of another on the same node, whose policy admits only one of them. The client must be a Pod, because
// traffic from the node itself always passes. Nothing has to listen: a refused connection has passed the policy.
type Enforce struct {
	// Client is the UID of the Pod that connects.
	Client string `json:"client"`
	// Server is the address of a Pod that was started with PolicyAlways.
	Server netip.Addr `json:"server"`
}

// Enforced is the zero value if the allowed connection works and the denied one fails.
type Enforced struct {
	// AllowedFailure is the reason why the allowed connection fails. Nothing is then known about the policy.
	AllowedFailure string `json:"allowedFailure,omitempty"`
	// DeniedPasses is true if both connections work.
	DeniedPasses bool `json:"deniedPasses,omitempty"`
}

// ID is named after the client Pod.
func (e Enforce) ID() resource.ID { return resource.ID{Kind: "test-enforce", Name: e.Client} }

// Look repeats the test until it passes, for at most enforceTime, and returns an Enforced.
func (e Enforce) Look(ctx context.Context, env *resource.Env) (Enforced, error) {
	network, _, err := findSandbox(ctx, env, e.Client)
	if err != nil {
		return Enforced{}, err
	}

	var result Enforced
	// An attempt uses ctx instead of the context from Poll, so that enforceTime does not cancel it and lose its result.
	_, err = resource.Poll(ctx, env, pollEvery, enforceTime, func(context.Context) (string, error) {
		latest, err := e.attempt(ctx, env.Measure, network)
		result = latest
		if err != nil || result == (Enforced{}) {
			return "", err
		}
		return "the test policy is not enforced yet", nil
	})
	return result, err
}

// attempt connects to the denied port between two connections to the allowed one. Otherwise, a network that starts or
// stops working meanwhile could pass for a denial.
func (e Enforce) attempt(ctx context.Context, m resource.Measure, network string) (Enforced, error) {
	allowed := measure.Target{At: netip.AddrPortFrom(e.Server, Port)}
	denied := measure.Target{At: netip.AddrPortFrom(e.Server, deniedPort), Once: true}
	for _, target := range []measure.Target{allowed, denied, allowed} {
		reached, err := m.Reach(ctx, network, []measure.Target{target})
		if err != nil {
			return Enforced{AllowedFailure: err.Error()}, err
		}
		switch passed := reached[0].Obstacle == ""; {
		case target == allowed && !passed:
			return Enforced{AllowedFailure: reached[0].Why}, nil
		case target == denied && passed:
			return Enforced{DeniedPasses: true}, nil
		}
	}
	return Enforced{}, nil
}
