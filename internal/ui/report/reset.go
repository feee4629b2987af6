package report

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/operation"
)

// ResetPreview returns a description of what a reset deletes, without a final newline.
func ResetPreview(p operation.ResetPreview) string {
	lines := []string{fmt.Sprintf("Resetting %s of cluster %s deletes:", words.Count(len(p.Hosts), "host"), p.Cluster)}
	if p.All {
		lines[0] = fmt.Sprintf("This deletes the whole cluster %s:", p.Cluster)
	}
	const maxNamedHosts = 20
	add := func(format string, hosts []string) {
		if len(hosts) > 0 {
			lines = append(lines, fmt.Sprintf(format, words.Join(hosts, maxNamedHosts)))
		}
	}

	add("  - Kubernetes and its containers, images, Pod logs and emptyDir volumes on %s", p.Hosts)
	add("  - the etcd data, which holds all Kubernetes objects, on %s", p.Etcd)
	add("  - the cluster's keys, and the backups in "+v1alpha1.DefaultBackups+", on %s", p.ControlPlanes)
	add("  - the copies of backups on %s, which may be the last if the control plane is lost", p.CopyHolders)
	lines = append(lines, "The files in persistent volumes, and backups that are stored elsewhere, are kept.")
	add("Drained first: %s.", p.Drained)
	for _, w := range p.Evictions {
		message := w.Message
		if w.Host != "" {
			message = w.Host + ": " + message
		}
		lines = append(lines, "  - "+message)
	}
	add("Not drained, so Pods are killed without a grace period: %s.", p.Undrained)
	return strings.Join(lines, "\n")
}
