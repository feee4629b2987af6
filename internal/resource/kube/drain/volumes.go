package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func volumeRef(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "PersistentVolume", Name: name}
}

// volumeNodes returns names that include that of the node to which a volume is tied, if there is one.
func volumeNodes(pv *corev1.PersistentVolume) []string {
	if pv.Spec.NodeAffinity == nil {
		return nil
	}
	return requiredValues(pv.Spec.NodeAffinity.Required)
}

// requiredValues returns the values that every term of a selector requires of some label or field. If they include a
// node's name, the selector selects only that node. The key does not matter, because each storage driver has its own.
func requiredValues(selector *corev1.NodeSelector) []string {
	if selector == nil {
		return nil
	}

	// A node needs to match only one term, so a value is required only if all terms require it.
	var common []string
	for i, term := range selector.NodeSelectorTerms {
		var values []string
		for _, r := range slices.Concat(term.MatchExpressions, term.MatchFields) {
			allowsOneValue := r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1
			if !allowsOneValue {
				continue
			}
			if i == 0 || slices.Contains(common, r.Values[0]) {
				values = append(values, r.Values[0])
			}
		}
		common = values
	}
	return common
}

// describeVolume names a volume and its claim: "pvc-1234 (claim default/data)".
func describeVolume(pv *corev1.PersistentVolume) string {
	if claim := pv.Spec.ClaimRef; claim != nil {
		return fmt.Sprintf("%s (claim %s)", pv.Name, kube.OneLine(claim.Namespace+"/"+claim.Name))
	}
	return pv.Name
}

// tiedVolumes describes the volumes that may be tied to a node, by the node's name.
func tiedVolumes(ctx context.Context, c *kube.Client) (map[string][]string, error) {
	volumes := map[string][]string{}
	err := c.Visit(ctx, volumeRef(""), kube.Query{}, func(pv *corev1.PersistentVolume) {
		for _, node := range lists.AppendNew(nil, volumeNodes(pv)...) {
			volumes[node] = append(volumes[node], describeVolume(pv))
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing PersistentVolumes: %w", err))
	}
	return volumes, nil
}

// maxVolumes is the number of volumes that the warning about a removal names.
const maxVolumes = 20

// volumesWarning returns the warning and remedy for the removal of a node, or "" if no volume is tied to the node.
func volumesWarning(ctx context.Context, memo *resource.Memo, c *kube.Client,
	node string) (warning, remedy string, err error) {
	type key struct{}
	tied, err := memo.Memoize(key{}, func() (map[string][]string, error) { return tiedVolumes(ctx, c) })
	volumes := tied[node]
	if err != nil || len(volumes) == 0 {
		return "", "", err
	}
	return fmt.Sprintf("%s on %s will be unavailable, and Pods that use %s will stay Pending: %s",
			words.Count(len(volumes), "PersistentVolume"), node, words.Plural(len(volumes), "it", "them"),
			words.Join(volumes, maxVolumes)),
		"The data stays on the host's disk. Copy it elsewhere first, or delete the claims to get empty volumes on " +
			"other nodes", nil
}

// immovablePods returns a warning about the volumes whose Pods are down while their nodes are drained, if any.
func immovablePods(ctx context.Context, c *kube.Client) ([]string, error) {
	tied, err := tiedVolumes(ctx, c)
	if err != nil {
		return nil, err
	}

	// tied is keyed by the values that the volumes' node affinities require. Only the names of nodes count.
	var volumes []string
	if err := c.EachNode(ctx, "", func(n *corev1.Node) { volumes = append(volumes, tied[n.Name]...) }); err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing nodes: %w", err))
	}
	slices.Sort(volumes)
	if len(volumes) == 0 {
		return nil, nil
	}
	return []string{"Pods with volumes that are tied to a node are down while that node is drained; affected " +
		"volumes: " + words.Join(volumes, kubeapi.MaxNames)}, nil
}
