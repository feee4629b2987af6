package container

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// withPodsRemoved stops the kubelet, removes all Pods, and calls do. If the kubelet was running, it is started again
// even after an error.
func (p Pods) withPodsRemoved(ctx context.Context, env *resource.Env, do func() error) (err error) {
	kubelet, err := env.Systemd.Unit(ctx, p.Kubelet)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", p.Kubelet, err)
	}

	if kubelet.Runs() || kubelet.MayStart() {
		defer func() { err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), p.Kubelet)) }()
		if err := env.Systemd.Stop(ctx, p.Kubelet); err != nil {
			return err
		}
	}

	StopAll(ctx, env)
	if err := p.stop(ctx, env); err != nil {
		return err
	}
	return do()
}

// maxGrace caps a container's grace period, during which all other containers on the host are down.
const maxGrace = 2 * time.Minute

// StopAll stops all containers with their grace periods. etcd stops last, because an API server hangs without it. The
// kubelet must be stopped, or it restarts the containers. Errors are ignored: the caller reboots the host, or removes
// the remaining containers by force and checks the result.
func StopAll(ctx context.Context, env *resource.Env) {
	env.ReportProgress("stopping Pods")
	ctx, cancel := context.WithTimeout(ctx, 2*maxGrace)
	defer cancel()

	pods, _ := env.CRI.Pods(ctx, nil)
	var etcdPods, otherPods []*cri.PodSandbox
	for _, pod := range pods {
		if strings.HasPrefix(pod.GetMetadata().GetName(), "etcd-") {
			etcdPods = append(etcdPods, pod)
		} else {
			otherPods = append(otherPods, pod)
		}
	}

	for _, batch := range [][]*cri.PodSandbox{otherPods, etcdPods} {
		var stopping sync.WaitGroup
		for _, pod := range batch {
			containers, _ := env.CRI.Containers(ctx, pod.GetId())
			for _, c := range containers {
				grace, _ := time.ParseDuration(c.GetAnnotations()["io.kubernetes.pod.terminationGracePeriod"] + "s")
				stopping.Go(func() { _ = env.CRI.StopContainer(ctx, c.GetId(), min(grace, maxGrace)) })
			}
		}
		stopping.Wait()
	}
}

// StopSandbox stops a Pod's containers and then its sandbox, which releases its addresses. The kubelet creates a new
// sandbox.
func StopSandbox(ctx context.Context, env *resource.Env, id string) error {
	if err := resource.StopContainers(ctx, env, []*cri.PodSandbox{{Id: id}}, resource.StopTime); err != nil {
		return err
	}
	_, err := env.Output(ctx, "crictl", "--timeout", "1m", "stopp", id)
	return err
}
