package clusterobjects

import (
	"encoding/base64"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// clusterInfo returns the kubeconfig for the cluster-info ConfigMap: the API endpoint and CA certificate, without
// users. As in kubeadm, it has a single unnamed cluster.
func clusterInfo(in Input) string {
	return `apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: ` + base64.StdEncoding.EncodeToString([]byte(in.Certificates[pki.Kubernetes])) + `
    server: ` + in.Cluster.EndpointURL() + `
  name: ""
contexts: null
current-context: ""
kind: Config
users: null
`
}
