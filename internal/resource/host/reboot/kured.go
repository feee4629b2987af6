package reboot

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// kuredAnnotation holds kured's lock, on its DaemonSet.
	kuredAnnotation = "weave.works/kured-node-lock"
	// kuredPaused is the holder with which kured's manual tells administrators to suspend all reboots.
	kuredPaused = "manual"
	// kuredQueryTime limits the delay that an unresponsive API adds to a restart.
	kuredQueryTime = 3 * time.Second
)

// KuredIdle fails while kured, the reboot daemon, holds its lock and so may reboot a node at any moment. It passes if
// the API is unavailable: kured cannot take its lock then, and the restart may be what repairs the API.
type KuredIdle struct {
	API kubeapi.API `json:"api"`
}

// ID is the same on every host.
func (KuredIdle) ID() resource.ID { return resource.ID{Kind: "kured-idle", Name: "cluster"} }

// Escalation is empty, because only kured or the user may release the lock.
func (KuredIdle) Escalation(condition.Condition) resource.Escalation { return resource.Escalation{} }

// Check names the holders of the lock, and the command that releases it.
func (k KuredIdle) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	ctx, cancel := context.WithTimeout(ctx, kuredQueryTime)
	defer cancel()

	var held condition.Condition
	if c, err := k.API.Open(ctx, env); err == nil {
		daemonSets := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet"}
		// A lock that was seen counts even if the rest of the list fails.
		_ = c.Visit(ctx, daemonSets, kube.Query{}, func(set *metav1.PartialObjectMetadata) {
			if holders := kuredHolders(set.Annotations[kuredAnnotation], env.Kernel.Now()); len(holders) > 0 {
				held = condition.New(condition.Blocked, "", describeKuredLock(set, holders))
			}
		})
	}
	return held, nil
}

func describeKuredLock(set metav1.Object, holders []string) string {
	return fmt.Sprintf(`kured holds its lock to reboot %s. If no reboot is in progress, release the lock with `+
		`"kubectl -n %s annotate daemonset %s %s-"`, words.Join(holders, kubeapi.MaxNames), set.GetNamespace(),
		set.GetName(), kuredAnnotation)
}

// kuredLock is one node's hold on the lock, as in pkg/daemonsetlock of github.com/kubereboot/kured.
type kuredLock struct {
	NodeID  string    `json:"nodeID"`
	Created time.Time `json:"created"`
	// TTL is zero if the lock never expires.
	TTL time.Duration `json:"TTL"`
}

// kuredHolders returns the nodes that hold an unexpired lock. The annotation has one lock or, if kured reboots several
// nodes at once, a list of them. kured reboots nothing while it cannot parse the annotation.
func kuredHolders(annotation string, now time.Time) (nodes []string) {
	var value struct {
		kuredLock
		Locks []kuredLock `json:"locks"`
	}
	if json.Unmarshal([]byte(annotation), &value) != nil {
		return nil
	}

	for _, lock := range append(value.Locks, value.kuredLock) {
		expired := lock.TTL > 0 && now.Sub(lock.Created) >= lock.TTL
		if lock.NodeID != "" && lock.NodeID != kuredPaused && !expired {
			nodes = append(nodes, kube.OneLine(lock.NodeID))
		}
	}
	return nodes
}
