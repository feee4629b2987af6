package container

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// ResolverCopies restarts the CoreDNS Pods on a node that forward to name servers which the node no longer uses. The
// runtime copies resolv.conf when it creates a Pod's sandbox, so a new container is not enough.
type ResolverCopies struct {
	// Path is the file that the kubelet passes on to Pods.
	Path string `json:"path"`
	// StopPod is the command that stops a sandbox, whose ID is appended.
	StopPod []string `json:"stopPod"`
}

// ID returns the same ID on every host.
func (ResolverCopies) ID() resource.ID { return resource.ID{Kind: "resolver-copies", Name: "CoreDNS"} }

// stalePods returns the running CoreDNS Pods that forward to the name servers in a stale copy of resolv.conf. It
// ignores errors, so that a broken runtime does not block the step.
func (r ResolverCopies) stalePods(ctx context.Context, env *resource.Env) []*cri.PodSandbox {
	content, _ := resource.ReadFile(env, r.Path)
	wanted := NameServers(string(content))
	if len(wanted) == 0 || slices.ContainsFunc(wanted, netip.Addr.IsLoopback) {
		return nil // CoreDNS would not start with this file
	}
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	pods, _ := env.CRI.Pods(ctx,
		map[string]string{"k8s-app": "kube-dns", "io.kubernetes.pod.namespace": "kube-system"})
	// Drop each Pod that is not running, cannot be inspected, does not use its copy, or has a current one.
	return slices.DeleteFunc(pods, func(pod *cri.PodSandbox) bool {
		running, _ := RunningIn(ctx, env, pod)
		if running == nil {
			return true
		}
		process, found := resource.ContainerProcess(env, running.ID)
		if !found {
			return true
		}
		corefile, _ := resource.ReadFile(env, process.Path("root/etc/coredns/Corefile"))
		copied, err := resource.ReadFile(env, process.Path("root/etc/resolv.conf"))
		usesCopy := bytes.Contains(corefile, []byte("/etc/resolv.conf"))
		return err != nil || !usesCopy || currentServers(NameServers(string(copied)), wanted)
	})
}

// currentServers reports whether a Pod's name servers are still valid. The kubelet passes on at most three, so the Pod
// may have only some of the node's.
func currentServers(copied, wanted []netip.Addr) bool {
	return len(copied) > 0 &&
		!slices.ContainsFunc(copied, func(a netip.Addr) bool { return !slices.Contains(wanted, a) })
}

// NameServers returns the name servers in the content of a resolv.conf file.
func NameServers(resolvConf string) []netip.Addr {
	var list []netip.Addr
	for line := range strings.Lines(resolvConf) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "nameserver" {
			if a, err := netip.ParseAddr(fields[1]); err == nil {
				list = append(list, a)
			}
		}
	}
	return list
}

// Observe sets the value "stale" if a Pod has a stale copy.
func (r ResolverCopies) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if len(r.stalePods(ctx, env)) == 0 {
		return resource.Observed{State: resource.Present}, nil
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{"stale": "yes"}}, nil
}

// Diff reports the restart.
func (r ResolverCopies) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("stale") != "", resource.Change{What: resource.WhatRestart,
		Why:      "the name servers in " + r.Path + " changed after it started",
		Disturbs: true})
}

// Apply stops one Pod at a time, and waits until the kubelet has started it in a new sandbox.
func (r ResolverCopies) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for _, old := range r.stalePods(ctx, env) {
		// Stopping the sandbox would kill CoreDNS without a grace period.
		if err := resource.StopContainers(ctx, env, []*cri.PodSandbox{old}, resource.StopTime); err != nil {
			return resource.TransientError{Err: fmt.Errorf("stopping CoreDNS: %w", err)}
		}
		if _, err := env.Output(ctx, r.StopPod[0], append(slices.Clone(r.StopPod[1:]), old.GetId())...); err != nil {
			return err
		}
		if err := awaitNewSandbox(ctx, env, old); err != nil {
			return err
		}
	}
	return nil
}

// resandboxTime is how long the kubelet may take to start a Pod again, including its restart back-off.
const resandboxTime = 2 * time.Minute

func awaitNewSandbox(ctx context.Context, env *resource.Env, old *cri.PodSandbox) error {
	const uid = "io.kubernetes.pod.uid"
	why, err := systemd.PollKubelet(ctx, env, time.Second, resandboxTime, func(ctx context.Context) (string, error) {
		pods, _ := env.CRI.Pods(ctx, map[string]string{uid: old.GetLabels()[uid]})
		if c, _ := RunningIn(ctx, env, pods...); c != nil && c.Pod.GetId() != old.GetId() {
			return "", nil
		}
		return "the kubelet has not started " + old.GetMetadata().GetName() + " again", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s within %s; see \"journalctl -u kubelet\" on the host", why, resandboxTime)
	}
	return err
}
