package gather

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestEncryptionKeysComeFromTheFileThatKubeadmUses(t *testing.T) {
	for _, c := range []struct{ annotations, mountPath, hostPath, want string }{
		{"", "/enc/", "/srv/enc", "in use"},
		{"", "/enc/keys.yaml", "/srv/enc/keys.yaml", "in use"},
		{"", "/en", "/srv/en", "standard"},
		{resource.ManifestAnnotation + ": edited", "/enc", "/srv/enc", "standard"},
	} {
		env := hosttest.New("m", nil).Env(nil)
		resourcetest.WriteFile(t, env, "/srv/enc/keys.yaml", "in use")
		resourcetest.WriteFile(t, env, credential.EncryptionConfig, "standard")
		resourcetest.WriteFile(t, env, manifests+"/kube-apiserver.yaml", fmt.Sprintf(`metadata: {annotations: {%s}}
spec:
  containers:
  - command: [kube-apiserver, --encryption-provider-config=/enc/keys.yaml]
    volumeMounts: [{name: enc, mountPath: %s}]
  volumes: [{name: enc, hostPath: {path: %s}}]
`, c.annotations, c.mountPath, c.hostPath))
		if got, err := SharedContent(env.Files, credential.EncryptionConfig); err != nil || string(got) != c.want {
			t.Errorf("SharedContent() for %+v = %q, %v; want %q", c, got, err, c.want)
		}
	}
}
