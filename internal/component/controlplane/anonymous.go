package controlplane

import (
	"cmp"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const authenticationFile = kubernetesDir + "/authentication.yaml"

// authenticationConfig limits anonymous requests to the health endpoints, which probes and load balancers use, and to
// the cluster-info ConfigMap, which "kubeadm join" reads for discovery (cmd/kubeadm/app/discovery/token).
const authenticationConfig = files.Header + `: name a file of yours by authentication-config in apiServer.extraArgs.
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
anonymous:
  enabled: true
  conditions:
  - path: /livez
  - path: /readyz
  - path: /healthz
  - path: /api/v1/namespaces/kube-public/configmaps/cluster-info
`

// authenticationPath returns the path of the authentication configuration: the user's file if set, otherwise
// authenticationFile.
func authenticationPath(c *cluster.Cluster) string {
	return cmp.Or(c.Cluster.APIServer.ExtraArgs["authentication-config"], authenticationFile)
}

// guardAnonymous warns if the user's authentication configuration allows anonymous requests on all endpoints.
func guardAnonymous(c *cluster.Cluster) []plan.Finding {
	if !c.AnonymousEverywhere() {
		return nil
	}
	return []plan.Finding{{
		Message: authenticationPath(c) + " does not restrict anonymous requests: they have every permission that " +
			"RBAC grants to system:unauthenticated",
		Remedy: "Add this to the file: " + cluster.AnonymousSection, Standing: plan.StandingNew}}
}

// authenticationFiles returns the authentication configuration file, or nil if the user supplies one.
func authenticationFiles(c *cluster.Cluster) []files.File {
	if authenticationPath(c) != authenticationFile {
		return nil
	}
	return []files.File{files.NewFile(authenticationFile, authenticationConfig)}
}
