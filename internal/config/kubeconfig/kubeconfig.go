// Package kubeconfig creates kubeconfigs for the users of a cluster, and merges them into existing files.
package kubeconfig

import (
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"
)

// ServerURL converts HOST, HOST:PORT or a URL to a server URL for a kubeconfig. port is the default for a plain HOST.
func ServerURL(address string, port int) (string, error) {
	if !strings.Contains(address, "://") {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), strconv.Itoa(port))
		}
		address = "https://" + address
	}

	u, err := url.Parse(address)
	switch {
	case err != nil:
		return "", errors.New("expected HOST, HOST:PORT or https://HOST:PORT")
	case u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return "", errors.New("expected HOST, HOST:PORT or https://HOST:PORT")
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// New returns a kubeconfig for one user of a cluster. The user entry includes the cluster name, so that
// kubeconfigs for several clusters can be merged.
func New(cluster, user, server string, ca, certificate, key []byte) *api.Config {
	name := user + "@" + cluster
	return &api.Config{
		Clusters:       map[string]*api.Cluster{cluster: {Server: server, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*api.AuthInfo{name: {ClientCertificateData: certificate, ClientKeyData: key}},
		Contexts:       map[string]*api.Context{name: {Cluster: cluster, AuthInfo: name}},
		CurrentContext: name,
	}
}
