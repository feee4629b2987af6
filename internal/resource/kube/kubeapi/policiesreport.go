package kubeapi

import (
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// PoliciesReport finds the NetworkPolicies, and what enforces them. Its result is a Policies.
type PoliciesReport struct {
	API API `json:"api"`
	// Hosts names the hosts that Kubewright manages.
	Hosts []string `json:"hosts,omitempty"`
	// WithPods also finds the Pods that each listed policy selects, unless an enforcer is installed.
	WithPods bool `json:"withPods,omitempty"`
}

// Policies describes a cluster's NetworkPolicies, except those of Kubewright's own tests.
type Policies struct {
	Count int `json:"count"`
	// Listed holds the first maxListedPolicies policies.
	Listed []Policy `json:"listed,omitempty"`
	// BuiltIn and Calico report whether Kubewright has installed the DaemonSet kubewright-policy or calico-node.
	BuiltIn bool `json:"builtIn,omitempty"`
	Calico  bool `json:"calico,omitempty"`
	// OtherNodes names up to maxOtherNodes Nodes that are not among the report's hosts, in order.
	OtherNodes []string `json:"otherNodes,omitempty"`
}

// Policy is a NetworkPolicy with the Pods that it selects.
type Policy struct {
	Name string `json:"name"` // includes the namespace: "shop/deny-all"
	// Pods names the first maxListedPods Pods. MorePods is true if there are others.
	Pods     []string `json:"pods,omitempty"`
	MorePods bool     `json:"morePods,omitempty"`
}

// The limits of the lists in Policies.
const maxListedPolicies, maxListedPods, maxOtherNodes = 10, 3, 1000

// selectingPolicy holds the fields of a NetworkPolicy that PoliciesReport reads.
type selectingPolicy struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		PodSelector metav1.LabelSelector `json:"podSelector"`
	} `json:"spec"`
}

// ID is the same on every host.
func (PoliciesReport) ID() resource.ID { return resource.ID{Kind: "network-policies", Name: "cluster"} }

// Look fails unless every request succeeds, because a policy that it misses would be enforced unasked.
func (r PoliciesReport) Look(ctx context.Context, env *resource.Env) (Policies, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return Policies{}, err
	}
	found, err := r.query(ctx, c)
	return found, MarkTransient(err)
}

func (r PoliciesReport) query(ctx context.Context, c *kube.Client) (found Policies, err error) {
	if found.BuiltIn, err = hasOwnDaemonSet(ctx, c, "kubewright-policy"); err != nil {
		return found, err
	}
	if found.Calico, err = hasOwnDaemonSet(ctx, c, "calico-node"); err != nil {
		return found, err
	}
	if found.OtherNodes, err = otherNodes(ctx, c, r.Hosts); err != nil {
		return found, err
	}

	var listed []selectingPolicy
	err = c.Visit(ctx, kube.Ref{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"},
		kube.Query{Labels: "!kubewright.dev/test", Read: kube.Current}, func(p *selectingPolicy) {
			found.Count++
			if len(listed) < maxListedPolicies {
				listed = append(listed, *p)
			}
		})
	if err != nil {
		return found, err
	}

	for _, p := range listed {
		policy := Policy{Name: kube.NameOf(&p)}
		if r.WithPods && !found.BuiltIn && !found.Calico {
			if policy.Pods, policy.MorePods, err = selectedPods(ctx, c, p); err != nil {
				return found, err
			}
		}
		found.Listed = append(found.Listed, policy)
	}
	return found, nil
}

// hasOwnDaemonSet reports whether kube-system has the named DaemonSet as a part of one of Kubewright's components.
func hasOwnDaemonSet(ctx context.Context, c *kube.Client, name string) (bool, error) {
	set, err := c.Get(ctx, kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: metav1.NamespaceSystem,
		Name: name})
	if kube.IsNotFound(err) {
		return false, nil
	}
	return err == nil && set.GetLabels()[ComponentLabel] != "", err
}

// otherNodes returns the sorted names of the Nodes that are not among hosts.
func otherNodes(ctx context.Context, c *kube.Client, hosts []string) (names []string, err error) {
	hosts = slices.Sorted(slices.Values(hosts))
	err = c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Node"}, kube.Query{Read: kube.Current},
		func(node *metav1.PartialObjectMetadata) {
			if _, managed := slices.BinarySearch(hosts, node.Name); !managed && len(names) < maxOtherNodes {
				names = append(names, node.Name)
			}
		})
	slices.Sort(names)
	return names, err
}

// selectedPods returns the names of the first Pods that a policy selects, and reports whether there are more.
func selectedPods(ctx context.Context, c *kube.Client, p selectingPolicy) (names []string, more bool, err error) {
	selector, err := metav1.LabelSelectorAsSelector(&p.Spec.PodSelector)
	if err != nil {
		return nil, false, err
	}
	err = c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: p.Namespace},
		kube.Query{Labels: selector.String(), Read: kube.Current, Limit: maxListedPods + 1},
		func(pod *metav1.PartialObjectMetadata) { names = append(names, pod.Name) })
	if err != nil && !errors.Is(err, kube.ErrTruncated) {
		return nil, false, err
	}
	return names[:min(len(names), maxListedPods)], len(names) > maxListedPods, nil
}
