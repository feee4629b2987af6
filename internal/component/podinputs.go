package component

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Inputs returns the resource that restarts the program's static Pod when its files change although its manifest does
// not. The argument runs must be the staticpod.Runs probe of that manifest.
func (o Options) Inputs(in Context, h v1alpha1.Host, pod corev1.Pod, runs staticpod.Runs) staticpod.Inputs {
	c := in.Cluster
	inputs := staticpod.InputsOf(pod)
	inputs.Digest = runs.Digest

	// Watch the files that the program's flags name, but that the cluster file does not supply.
	for _, required := range o.Required(c, h, pod.Name) {
		inputs.HostFiles = append(inputs.HostFiles, required.(files.Required).Path)
	}

	// With these flags, the API server verifies other servers against the host's CAs.
	if slices.ContainsFunc([]string{"oidc-issuer-url", "authentication-config"},
		func(flag string) bool { return o.Args[flag] != "" }) {
		inputs.HostFiles = append(inputs.HostFiles, resource.TrustStores()...)
	}

	// Restart the Pod when an apply changes a user-supplied file that the program reads.
	_, userFiles := o.reads(c, h)
	for _, f := range userFiles {
		inputs.RestartOn = append(inputs.RestartOn, f.ID())
	}

	// Also watch the key files that the Pod names in its flags, and reads only at startup.
	keyWriters := settledKeys(in.Keys)
	for _, arg := range pod.Spec.Containers[0].Command {
		_, file, _ := strings.Cut(arg, "=")
		if writer, isKeyFile := keyWriters[file]; isKeyFile && !slices.Contains(inputs.HostFiles, file) {
			inputs.HostFiles = append(inputs.HostFiles, file)
			inputs.Writers = append(inputs.Writers, writer)
		}
	}
	return inputs
}

// settledKeys maps the path of each key file that static Pods read only at startup to the resource that writes it. If
// such a file is newer than a Pod, the file was repaired after the Pod started, and the Pod may have read a wrong
// version. Keys in the middle of a rotation are omitted, because some stages rewrite their files without restarting
// the Pods.
func settledKeys(keys rotation.State) map[string]resource.ID {
	settled := func(name rotation.Name) bool {
		neverRotated := len(keys.Former[name.Path()]) == 0 // Former holds the digests of a file's earlier contents
		return neverRotated || keys.Key(name).Stage.Reached(rotation.Retiring)
	}
	writers := map[string]resource.ID{}
	if settled(rotation.Etcd) {
		writers[rotation.Etcd.Path()] = credential.CA{Name: rotation.Etcd.CA()}.ID()
	}
	if settled(rotation.ServiceAccounts) {
		for _, file := range []string{credential.ServiceAccountKey, credential.ServiceAccountPublic} {
			writers[file] = credential.SharedFile{Path: file}.ID()
		}
	}
	return writers
}
