package bgp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// TakeOverTime is the time for another node to announce a route, after its uncordon or the start of a Pod.
const TakeOverTime = 5 * time.Second

const (
	pollInterval = 250 * time.Millisecond
	// confirmTime is the time for a running speaker to withdraw its routes. It normally needs milliseconds.
	confirmTime = 30 * time.Second
	// convergeTime is the time for routers to pass on a withdrawal, which the cluster cannot observe.
	convergeTime = 2 * time.Second
)

// servicesOf returns the Services that a node announces.
func (all Announcements) servicesOf(node string) []string {
	var services []string
	for _, service := range slices.Sorted(maps.Keys(all)) {
		if slices.ContainsFunc(all[service], func(a Announcement) bool { return a.Node == node }) {
			services = append(services, service)
		}
	}
	return services
}

// CanWithdraw reports whether each Service that a node announces is also announced by another node that is in service.
// withoutSession lists the nodes whose announcements reach no router.
func (all Announcements) CanWithdraw(ctx context.Context, c *kube.Client, node string, withoutSession []string,
) (bool, error) {
	inService := map[string]bool{node: false}
	for _, name := range withoutSession {
		inService[name] = false
	}
	for _, service := range all.servicesOf(node) {
		if found, err := anyInService(ctx, c, all[service], inService); err != nil || !found {
			return false, err
		}
	}
	return true, nil
}

// anyInService reports whether a node of the announcements is Ready and not withdrawn. It reads as few Nodes as
// possible, and keeps the results in known.
func anyInService(ctx context.Context, c *kube.Client, list []Announcement, known map[string]bool) (bool, error) {
	for _, a := range list {
		if _, read := known[a.Node]; !read {
			node, err := c.Node(ctx, a.Node, kube.Current)
			if err != nil && !kube.IsNotFound(err) {
				return false, kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", a.Node, err))
			}
			known[a.Node] = err == nil && kube.IsNodeReady(node) && !kubenode.IsWithdrawn(node)
		}
		if known[a.Node] {
			return true, nil
		}
	}
	return false, nil
}

// Withdraw tells a node's speaker to withdraw its routes, and reports whether it was told. The last node that
// announces an address keeps all its routes, because a drained node still forwards traffic.
func Withdraw(ctx context.Context, c *kube.Client, node *corev1.Node, withoutSession []string) (bool, error) {
	if kubenode.IsWithdrawn(node) {
		return true, nil
	}
	all, err := ListAnnouncements(ctx, c)
	if err != nil {
		return false, err
	}
	if safe, err := all.CanWithdraw(ctx, c, node.Name, withoutSession); err != nil || !safe {
		return false, err
	}
	if err := kubenode.SetWithdrawn(ctx, c, node, true); err != nil {
		return false, err
	}

	// Two concurrent drains may each have counted on the other's node. At least one of them now sees the other's label.
	safe, err := all.CanWithdraw(ctx, c, node.Name, withoutSession)
	if safe {
		return true, nil
	}
	return false, errors.Join(err, kubenode.SetWithdrawn(ctx, c, node, false))
}

// AwaitWithdrawal withdraws the routes of a node as Withdraw does, and waits until they attract no more traffic.
func AwaitWithdrawal(ctx context.Context, env *resource.Env, api kubeapi.API, name string,
	withoutSession []string) error {
	kept, err := resource.Poll(ctx, env, pollInterval, TakeOverTime, func(context.Context) (string, error) {
		// The requests use the outer context, so that the time limit cannot interrupt a withdrawal half-way.
		c, node, err := kubenode.Read(ctx, env, api, name)
		if err != nil || node == nil {
			return "", err
		}
		if withdrawn, err := Withdraw(ctx, c, node, withoutSession); err != nil || withdrawn {
			return "", err
		}
		return "waiting for another node to announce its BGP routes", nil
	})
	if err != nil || kept != "" {
		return err
	}

	why, err := resource.Poll(ctx, env, pollInterval, confirmTime,
		func(ctx context.Context) (string, error) { return whyStillAnnounced(ctx, env, api, name) })
	if err != nil {
		return err
	}
	if why != "" {
		return fmt.Errorf("the BGP routes of %s were not withdrawn within %s: %s. Your own BGPAdvertisements must "+
			"exclude nodes with the label %s; if you have none, delete the node's speaker Pod in %s", name,
			confirmTime, why, kubenode.WithdrawnLabel, namespace)
	}

	select {
	case <-time.After(convergeTime):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// whyStillAnnounced returns "" once a node announces nothing. It also does so if the node's speaker is not running,
// because its records are then out of date, and must not hold up the reboot that may repair it.
func whyStillAnnounced(ctx context.Context, env *resource.Env, api kubeapi.API, name string) (string, error) {
	c, node, err := kubenode.Read(ctx, env, api, name)
	if err != nil || node == nil || !kube.IsNodeReady(node) {
		return "", err
	}
	own, err := listAnnouncements(ctx, c, kube.Query{Labels: "metallb.io/node=" + name})
	if err != nil || len(own) == 0 {
		return "", err
	}

	pods, err := c.PodsOn(ctx, name)
	if err != nil {
		return "", kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", name, err))
	}
	if !slices.ContainsFunc(pods, isReadySpeaker) {
		return "", nil
	}
	return "the speaker still announces " + words.Join(own.servicesOf(name), kubeapi.MaxNames), nil
}

func isReadySpeaker(pod *corev1.Pod) bool {
	return pod.Namespace == namespace && pod.Labels["component"] == "speaker" && kube.IsPodReady(pod)
}
