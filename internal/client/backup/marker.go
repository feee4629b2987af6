package backup

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// MarkerSecret returns the Secret that gets a random value before each backup. Reading the value back after a restore
// proves that the etcd snapshot and the keys in the backup belong together.
func MarkerSecret() kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "kube-system", Name: "kubewright-backup"}
}

// markerTimeout limits the API request that writes the marker. It is short because a backup works without a marker.
const markerTimeout = 5 * time.Second

// writeMarker writes a random value to the marker Secret and returns it. A restore test later expects that value in the
// backup. It returns "" on any failure, because a backup must be possible while the API server is unavailable.
func (s Settings) writeMarker(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()

	kubeconfig, err := limited.ReadFile(s.Kubeconfig, limited.Settings)
	if err != nil {
		return ""
	}
	client, err := kube.Open(ctx, kubeconfig, s.API)
	if err != nil {
		return ""
	}
	defer client.Close()

	secret := MarkerSecret()
	value := rand.Text()
	object := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": secret.APIVersion, "kind": secret.Kind,
		"metadata": map[string]any{"namespace": secret.Namespace, "name": secret.Name},
		"data":     map[string]any{"marker": base64.StdEncoding.EncodeToString([]byte(value))},
	}}
	const dryRun = false
	if _, err := client.Apply(ctx, object, dryRun); err != nil {
		return ""
	}
	return value
}

// readMarker returns the marker value stored in the cluster.
func readMarker(ctx context.Context, c *kube.Client) (string, error) {
	marker := MarkerSecret()
	o, err := c.Get(ctx, marker)
	if err != nil {
		return "", err
	}
	encoded, _, _ := unstructured.NestedString(o.Object, "data", "marker")
	value, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return "", fmt.Errorf("the Secret %s contains an invalid marker", marker.Name)
	}
	return string(value), nil
}
