package staticpod

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"path"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Manifest returns the manifest file for a static Pod, and a probe that checks that the kubelet runs this version of
// it. An annotation identifies the version by a digest of the Pod and of startupInputs. Those strings identify content
// that the Pod reads only at startup, so that a change of the content makes the kubelet restart the Pod.
func Manifest(pod corev1.Pod, startupInputs ...string) (files.File, Runs, error) {
	failed := func(err error) (files.File, Runs, error) {
		return files.File{}, Runs{}, fmt.Errorf("cannot encode the manifest of %s: %w", pod.Name, err)
	}
	b, err := json.Marshal(pod)
	if err != nil {
		return failed(err)
	}

	sum := sha256.New()
	sum.Write(b)
	for _, input := range startupInputs {
		fmt.Fprintf(sum, "\n%s", input)
	}

	digest := hex.EncodeToString(sum.Sum(nil))[:16]
	annotations := maps.Clone(pod.Annotations)
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[resource.ManifestAnnotation] = digest
	pod.Annotations = annotations

	b, err = yaml.Marshal(pod)
	if err != nil {
		return failed(err)
	}
	f := files.NewFile(path.Join(Dir, pod.Name+".yaml"), string(b))
	f.Mode = 0o600
	f.ShowMasked = true
	f.Disturbs = true
	return f, Runs{Name: pod.Name, Digest: digest, Manifest: f.Path}, nil
}
