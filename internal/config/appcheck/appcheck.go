// Package appcheck finds the mistakes in manifests and charts that need no cluster to find. It does no I/O.
package appcheck

import (
	"errors"
	"fmt"

	"github.com/Masterminds/semver/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// Result holds at most one error and one warning for each entry, by its field in the cluster file: "charts[0]".
type Result struct{ Errors, Warnings map[string]error }

// Check checks all entries. The version of Kubernetes is empty if the cluster file names none.
func Check(all application.Set, kubernetes string) Result {
	r := Result{Errors: map[string]error{}, Warnings: map[string]error{}}
	r.checkManifests(all.Manifests)
	for i, c := range all.Charts {
		field := fmt.Sprintf("charts[%d]", i)
		if c.Err != nil {
			r.Errors[field] = c.Err
		} else if c.Archive != nil {
			r.checkChart(field, c, kubernetes)
		}
	}
	return r
}

// checkManifests records an error for each manifest that cannot be parsed or has invalid objects, and a warning for
// each one with fields that were exported from a cluster.
func (r Result) checkManifests(manifests []application.Manifest) {
	objects := make([][]objectset.Object, len(manifests))
	errs := make([]error, len(manifests))
	for i, m := range manifests {
		objects[i], errs[i] = objectset.ObjectsOf(m)
	}

	// The namesakes of a manifest are the objects of other manifests with the same kind and name.
	for i, namesakes := range objectset.Namesakes(objects) {
		field := fmt.Sprintf("manifests[%d]", i)
		if errs[i] != nil {
			r.Errors[field] = errs[i]
		} else if problem := (objectset.Entry{Objects: objects[i], Namesakes: namesakes}).Check(); problem != "" {
			r.Errors[field] = errors.New(problem)
		}
		if fields := exportedFields(objects[i]); len(fields) > 0 {
			r.Warnings[field] = fmt.Errorf("objects have fields that belong to the cluster they were exported from; "+
				"to apply them to another cluster, remove %s", words.Join(fields, kubeapi.MaxNames))
		}
	}
}

// exportedFields lists the fields whose values a cluster has assigned, and which another cluster may reject.
func exportedFields(objects []objectset.Object) (fields []string) {
	for _, o := range objects {
		var u unstructured.Unstructured
		if u.UnmarshalJSON(o.JSON) != nil {
			continue
		}
		if len(u.GetOwnerReferences()) > 0 {
			fields = append(fields, "metadata.ownerReferences at "+kube.OneLine(o.Source))
		}
		// A Service without a UID was written by the user, who chose its address.
		address, _, _ := unstructured.NestedString(u.Object, "spec", "clusterIP")
		if u.GetKind() == "Service" && u.GetUID() != "" && address != "" && address != "None" {
			fields = append(fields, "spec.clusterIP and spec.clusterIPs at "+kube.OneLine(o.Source))
		}
	}
	return fields
}

// checkChart records an error or a warning under field if a chart is unreadable, has an invalid version, or excludes
// the cluster's Kubernetes version. It compares versions with the library that Helm uses.
func (r Result) checkChart(field string, c application.Chart, kubernetesVersion string) {
	name := c.Chart.Chart
	info, err := application.InspectChart(c.Archive)
	if err != nil {
		r.Errors[field] = fmt.Errorf("%s: %w", name, err)
		return
	}
	if _, err := semver.NewVersion(info.Version); err != nil {
		r.Errors[field] = fmt.Errorf("%s: Chart.yaml has the version %.50q; expected one such as 1.2.3", name,
			info.Version)
		return
	}
	if info.KubeVersion == "" {
		return
	}

	const excludes = "%s: kubeVersion %.100q in Chart.yaml excludes %s, so Helm cannot install or upgrade the " +
		"release; use another version of the chart"
	accepted, err := semver.NewConstraint(info.KubeVersion)
	if err != nil || !acceptsAnyCluster(accepted) {
		r.Errors[field] = fmt.Errorf(excludes, name, info.KubeVersion, "all supported versions of Kubernetes")
	} else if v, err := semver.NewVersion(kubernetesVersion); err == nil && !accepted.Check(v) {
		// A release that was installed before the cluster was upgraded keeps working.
		r.Warnings[field] = fmt.Errorf(excludes, name, info.KubeVersion, "Kubernetes "+kubernetesVersion)
	}
}

// acceptsAnyCluster reports whether a range has a version that any release of Kubewright could have managed.
func acceptsAnyCluster(accepted *semver.Constraints) bool {
	const firstMinor, minors, patches = 34, 50, 50
	for i := range uint64(minors * patches) {
		if accepted.Check(semver.New(1, firstMinor+i/patches, i%patches, "", "")) {
			return true
		}
	}
	return false
}
