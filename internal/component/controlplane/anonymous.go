package controlplane

import (
	"cmp"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/files"
)

const authenticationFile = kubernetesDir + "/authentication.yaml"

// authenticationConfig lets anonymous clients ask whether a server is healthy, as probes and load balancers do, and
// read what "kubeadm join" finds a cluster by: the one object that kubeadm publishes (cmd/kubeadm/app/discovery/token).
const authenticationConfig = `# Kubewright wrote this, and writes it again when it is changed here: name a file of yours by authentication-config in apiServer.extraArgs.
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

// authenticationPath is that file, or the one that the user names in its place.
func authenticationPath(c *cluster.Cluster) string {
	return cmp.Or(c.Cluster.APIServer.ExtraArgs["authentication-config"], authenticationFile)
}

// guardAnonymous warns of a file of the user's that opens more to anonymous clients than Kubewright's own.
func guardAnonymous(c *cluster.Cluster) []plan.Finding {
	if !c.AnonymousEverywhere() {
		return nil
	}
	return []plan.Finding{{
		Message: authenticationPath(c) + " does not limit anonymous requests: they get whatever a role grants to " +
			"system:unauthenticated",
		Remedy: "Add to it: " + cluster.AnonymousSection}}
}

// authenticationFiles is the file, unless there is one of the user's.
func authenticationFiles(c *cluster.Cluster) []files.File {
	if authenticationPath(c) != authenticationFile {
		return nil
	}
	return []files.File{files.NewFile(authenticationFile, authenticationConfig)}
}
