package server

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// protectedData returns the directories among removals that must be kept, because they hold data of an etcd member
// whose removal is not confirmed. If a manifest still runs such a member, it may be a voter, and protectedData refuses
// the whole request.
func protectedData(env *resource.Env, removals []resource.ID) (map[resource.ID]bool, error) {
	keep := map[resource.ID]bool{}
	for _, id := range removals {
		isDirectory := id == (files.Directory{Path: id.Name}).ID()
		if !isDirectory {
			continue
		}

		protected, err := etcdmember.Protected(env, id.Name)
		if err != nil {
			return nil, fmt.Errorf("checking %s for etcd data: %w", id.Name, err)
		}
		if !protected {
			continue
		}
		if err := refuseIfInUse(env, id.Name); err != nil {
			return nil, err
		}
		keep[id] = true
	}
	return keep, nil
}

// refuseIfInUse returns a resource.BlockedError if the manifest of an etcd member uses dataDir.
func refuseIfInUse(env *resource.Env, dataDir string) error {
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		manifest, err := resource.ReadIfExists(env, path.Join(staticpod.Dir, name+".yaml"))
		if err != nil {
			return err
		}
		if usesDataDir(manifest, dataDir) {
			return resource.BlockedError{Reason: fmt.Sprintf("nothing was removed: %s holds the data of a member "+
				"of %s, and a quorum has not confirmed the member's removal. Apply again to remove the member "+
				"first", dataDir, name)}
		}
	}
	return nil
}

// usesDataDir reports whether a manifest starts etcd with dataDir. If the manifest cannot be parsed, its member may
// still be a voter, so any mention of the directory counts.
func usesDataDir(manifest []byte, dataDir string) bool {
	var pod corev1.Pod
	if yaml.Unmarshal(manifest, &pod) != nil {
		return bytes.Contains(manifest, []byte(dataDir))
	}
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
		return slices.Contains(slices.Concat(c.Command, c.Args), "--data-dir="+dataDir)
	})
}
