package container

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// whileGone ends and removes all Pods, and does something while the kubelet cannot start them. Whatever fails, the
// kubelet is started again.
func (p Pods) whileGone(ctx context.Context, env *resource.Env, do func() error) (err error) {
	kubelet, err := env.Systemd.Unit(ctx, p.Kubelet)
	if err != nil {
		return fmt.Errorf("asking systemd for %s: %w", p.Kubelet, err)
	}
	if kubelet.Runs() || kubelet.MayStart() {
		defer func() { err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), p.Kubelet)) }()
		if err := env.Systemd.Stop(ctx, p.Kubelet); err != nil {
			return err
		}
	}
	endContainers(ctx, env)
	if err := p.stop(ctx, env); err != nil {
		return err
	}
	return do()
}

// maxGrace bounds how long one container keeps all others of its host down.
const maxGrace = 2 * time.Minute

// endContainers gives containers their grace period; etcd comes last, since an API server hangs without it. Errors do
// not matter: what is left is removed by force, and that is checked.
func endContainers(ctx context.Context, env *resource.Env) {
	env.Tell("stopping Pods")
	ctx, cancel := context.WithTimeout(ctx, 2*maxGrace)
	defer cancel()
	pods, _ := env.CRI.Pods(ctx, nil)
	for _, etcd := range []bool{false, true} {
		var ending sync.WaitGroup
		for _, pod := range pods {
			if strings.HasPrefix(pod.GetMetadata().GetName(), "etcd-") != etcd {
				continue
			}
			containers, _ := env.CRI.Containers(ctx, pod.GetId())
			for _, c := range containers {
				grace, _ := time.ParseDuration(c.GetAnnotations()["io.kubernetes.pod.terminationGracePeriod"] + "s")
				ending.Go(func() { _ = env.CRI.StopContainer(ctx, c.GetId(), min(grace, maxGrace)) })
			}
		}
		ending.Wait()
	}
}
