package credential

import (
	"errors"
	"fmt"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// kubeconfigFile holds the current context of a kubeconfig.
type kubeconfigFile struct {
	server string
	// authority is the CA as PEM. Alternatively, authorityFile is the path of the CA file.
	authority     []byte
	authorityFile string
	user          api.AuthInfo
}

// writeKubeconfig returns a kubeconfig that is byte for byte what kubeadm writes (cmd/kubeadm/app/util/kubeconfig,
// v1.37.1).
func writeKubeconfig(cluster, server, user string, authority []byte, credentials api.AuthInfo) ([]byte, error) {
	name := user + "@" + cluster
	text, err := clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{cluster: {Server: server, CertificateAuthorityData: authority}},
		Contexts:       map[string]*api.Context{name: {Cluster: cluster, AuthInfo: user}},
		AuthInfos:      map[string]*api.AuthInfo{user: &credentials},
		CurrentContext: name,
	})
	if err != nil {
		return nil, errors.New("encoding a kubeconfig failed") // the cause might reveal credentials
	}
	return text, nil
}

// readKubeconfig parses a kubeconfig. Its errors never quote the content.
func readKubeconfig(text []byte) (kubeconfigFile, error) {
	unreadable := errors.New("it is not a valid kubeconfig")
	config, err := clientcmd.Load(text)
	if err != nil {
		return kubeconfigFile{}, unreadable
	}
	current := config.Contexts[config.CurrentContext]
	if current == nil || config.Clusters[current.Cluster] == nil || config.AuthInfos[current.AuthInfo] == nil {
		return kubeconfigFile{}, unreadable
	}
	cluster := config.Clusters[current.Cluster]
	return kubeconfigFile{server: cluster.Server, authority: cluster.CertificateAuthorityData,
		authorityFile: cluster.CertificateAuthority, user: *config.AuthInfos[current.AuthInfo]}, nil
}

// mismatch explains why the kubeconfig does not use the given server and CA, or returns "" if it does.
func (k kubeconfigFile) mismatch(server string, authority []byte) string {
	switch {
	case k.server != server:
		return fmt.Sprintf("it points to %s instead of %s", k.server, server)
	case k.authorityFile != "" && k.authorityFile == authorityPath(pki.Kubernetes):
		return ""
	case !pki.Same(k.authority, authority):
		return "it trusts a different CA"
	}
	return ""
}
