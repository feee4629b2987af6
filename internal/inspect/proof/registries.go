package proof

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// pullTime limits a pull after a change. A runtime waits 30 seconds for a dead mirror before it tries the next one.
const pullTime = 2 * time.Minute

// pullableImages returns, by registry, the images that a host must still be able to pull after a change: those of its
// pending proof, and one for each further registry that the change affects. It adds none for a host that has failed, so
// that the change which repairs the host has no additional check to pass.
func (p *Prover) pullableImages(ctx context.Context, host string, pending facts.PendingProof,
	change run.Change) map[string]string {
	desired := facts.RuntimeNamed(p.tester.cluster.RuntimeOf(*p.tester.cluster.Host(host)).Name).Name
	if current := p.tester.hosts[host].Kubernetes.Runtime; current != "" && current != desired {
		return nil // pulls are not comparable between runtimes: Docker gets its credentials from the kubelet
	}

	// Only the affected registries for which the pending proof has no image yet need one.
	registries := lists.Filter(runtime.AffectedRegistries(p.tester.cluster, change.Resources),
		func(registry string) bool { return pending.Images[registry] == "" })
	if len(registries) == 0 || pending.Failure.Failed() {
		return pending.Images
	}

	var images map[string]string
	err := p.tester.query(ctx, host, queryTime, testpod.Pullable{Registries: registries}, &images)
	if err != nil || images == nil {
		return pending.Images // nothing more is known to work before the change
	}
	maps.Copy(images, pending.Images)
	return images
}

// pullFailure returns a failure if a host can no longer pull one of the images. It only warns about a registry that was
// removed from the cluster file.
func (p *Prover) pullFailure(ctx context.Context, host string, images map[string]string) condition.Condition {
	start := time.Now()
	for _, registry := range slices.Sorted(maps.Keys(images)) {
		inClusterFile := slices.ContainsFunc(p.tester.cluster.Registries,
			func(r cluster.Registry) bool { return r.Host == registry })
		pull := testpod.Pull{Image: images[registry]}
		err := p.tester.query(ctx, host, pullTime, pull, new(bool))
		// Retry only where a failure would stop the rollout.
		for err != nil && inClusterFile && time.Since(start) < timing.Patience &&
			resource.Sleep(ctx, retryPause) == nil {
			err = p.tester.query(ctx, host, pullTime, pull, new(bool))
		}
		if err == nil || ctx.Err() != nil {
			continue
		}

		message := fmt.Sprintf("%s can no longer pull images from %s: %s", host, registry,
			kube.OneLineOf(err.Error(), 1000))
		if inClusterFile {
			return condition.New(condition.ImagePullFailed, "", message)
		}
		p.events(event.Event{Kind: event.Warning, Host: host, Message: "without its entry in registries, " + message})
	}
	return condition.Condition{}
}
