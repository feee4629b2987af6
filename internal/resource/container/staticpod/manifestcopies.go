package staticpod

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// ManifestCopies ensures that no second file holds a manifest for the same static Pod.
//
// The kubelet reads every file in the directory whose name does not start with a dot, regardless of its extension
// (pkg/kubelet/config/file.go in Kubernetes v1.37). A backup such as kube-scheduler.yaml.bak therefore defines a Pod
// with the same name, and each file event can change which of the two runs. Such files are moved out of the directory
// and never deleted. Manifests of other Pods are left alone.
type ManifestCopies struct {
	// Manifest is the path of the authoritative manifest, which is named after the Pod:
	// "/etc/kubernetes/manifests/kube-scheduler.yaml".
	Manifest string `json:"manifest"`
}

// ManifestCopiesKind is the resource kind of ManifestCopies.
const ManifestCopiesKind = "manifest-copies"

// ID identifies the resource by the path of the authoritative manifest.
func (m ManifestCopies) ID() resource.ID {
	return resource.ID{Kind: ManifestCopiesKind, Name: m.Manifest}
}

// Observe returns the file names of the copies. The state is always Present.
func (m ManifestCopies) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	copies, err := m.copies(env)
	return resource.Observed{State: resource.Present}.WithDetails(copies), err
}

func (m ManifestCopies) podName() string { return strings.TrimSuffix(path.Base(m.Manifest), ".yaml") }

// copies returns the names of other files that define a Pod with the same name and namespace. Files that do not parse
// as a Pod are ignored, as they are by the kubelet.
func (m ManifestCopies) copies(env *resource.Env) ([]string, error) {
	dir := path.Dir(m.Manifest)
	names, err := manifestFiles(env, dir)
	if err != nil {
		return nil, err
	}

	var copies []string
	for _, name := range names {
		if name == path.Base(m.Manifest) {
			continue
		}
		if pod := readStaticPod(env, path.Join(dir, name)); pod != nil && pod.Name == m.podName() &&
			pod.Namespace == "kube-system" {
			copies = append(copies, name)
		}
	}
	return copies, nil
}

// manifestFiles returns the names of the files that the kubelet reads in the static Pod directory.
func manifestFiles(env *resource.Env, dir string) ([]string, error) {
	names, err := resource.ListIfExists(env, dir)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", dir, err)
	}

	var manifests []string
	for _, name := range names {
		if strings.HasPrefix(name, ".") {
			continue
		}
		if i, err := env.Files.Stat(path.Join(dir, name)); err == nil && i.Type.IsDir() {
			continue
		}
		manifests = append(manifests, name)
	}
	return manifests, nil
}

// readStaticPod returns the Pod that a file defines, or nil if it defines none.
func readStaticPod(env *resource.Env, file string) *corev1.Pod {
	text, err := resource.ReadFile(env, file)
	if err != nil {
		return nil
	}
	var pod corev1.Pod
	if err := yaml.Unmarshal(text, &pod); err != nil || pod.Kind != "Pod" || pod.Name == "" ||
		len(pod.Spec.Containers) == 0 {
		return nil
	}
	return &pod
}

// Diff lists the files to move, with the destination and the reason.
func (m ManifestCopies) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	dir := path.Dir(m.Manifest)
	for _, name := range resource.DetailsOf[[]string](o) {
		why := "duplicate manifest of " + m.podName() +
			": the kubelet reads every file in this directory, regardless of its extension"
		changes = append(changes,
			resource.Change{What: name, Old: dir, New: dir + files.Aside + "TIME", Disturbs: true, Why: why})
	}
	return changes
}

// Apply moves the copies out of the directory.
func (m ManifestCopies) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	// List the copies again. The observation has their names too, but as JSON, which alters invalid UTF-8.
	copies, err := m.copies(env)
	if err != nil {
		return err
	}
	dir := path.Dir(m.Manifest)
	asideDir := dir + files.Aside + env.Kernel.Now().UTC().Format(files.AsideTime)
	if err := env.Files.Mkdir(asideDir, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}

	for _, name := range copies {
		if err := env.Files.Move(path.Join(dir, name), path.Join(asideDir, name)); err != nil {
			return fmt.Errorf("moving %s to %s: %w", path.Join(dir, name), asideDir, err)
		}
	}
	return m.touch(env)
}

// touch rewrites m.Manifest with the same content, so that the kubelet reads it again. This is needed after a copy is
// removed: the kubelet then drops the Pod with that name, even though m.Manifest still defines it. It would restore the
// Pod only when a file changes, or when it rereads the directory 20 seconds later.
func (m ManifestCopies) touch(env *resource.Env) error {
	i, err := env.Files.Stat(m.Manifest)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	text, err := resource.ReadFile(env, m.Manifest)
	if err != nil {
		return err
	}
	return env.Files.Write(m.Manifest, resource.Attributes{Mode: i.Mode, Owner: i.Owner, Group: i.Group},
		bytes.NewReader(text))
}
