package operation

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// JoinInfo holds what a machine needs to join the cluster as a worker with kubeadm.
type JoinInfo struct {
	// Command is a shell command line. It contains a token that lets anyone who has it join the cluster.
	Command string `json:"command"`
	// Hosts is a line to add to /etc/hosts first, because the endpoint name is not in DNS. It is empty if the name is
	// in DNS.
	Hosts string `json:"hosts"`
	// Until is the time at which the token expires.
	Until time.Time `json:"until"`
}

// Join creates a bootstrap token and returns the instructions for joining with it. It takes no locks.
func Join(ctx context.Context, s *engine.Session, ttl time.Duration) (JoinInfo, error) {
	var info JoinInfo
	err := s.WithAPI(ctx, func(client *agent.Client, from v1alpha1.Host, api kubeapi.API) error {
		hosts, _ := s.Facts()
		pins, err := pki.Pins(clusterCA(s, from.Name))
		if err != nil {
			return fmt.Errorf("reading the CA certificate: %w", err)
		}

		token, err := client.Join(ctx, kubeapi.JoinToken{API: api, TTL: ttl})
		if err == nil {
			err = checkJoinToken(from.Name, token.Token)
		}
		if err == nil {
			info = joinInstructions(inventory.WithInternalAddresses(s.Cluster(), hosts), from.Name, pins, token)
		}
		return err
	})
	return info, err
}

// checkJoinToken returns an error unless the token has the format of a bootstrap token. The user runs the join command
// as root on another machine, so the host that supplies the token must not be able to inject shell code.
func checkJoinToken(host, token string) error {
	if _, _, ok := credential.SplitToken(token); !ok {
		return fmt.Errorf("%s returned a malformed bootstrap token; check whether the host is compromised", host)
	}
	return nil
}

// joinInstructions returns the join command in the format of "kubeadm token create --print-join-command", and a line
// for /etc/hosts. That line maps the endpoint name to the endpoint's own address if workers use the endpoint, and to
// the host controlPlane otherwise. caHashes holds the hashes of the CA's public keys.
func joinInstructions(c *cluster.Cluster, controlPlane string, caHashes []string, token kubeapi.MadeToken) JoinInfo {
	command := "kubeadm join " + c.EndpointAddress() + " --token " + token.Token
	for _, pin := range caHashes {
		command += " --discovery-token-ca-cert-hash " + pin
	}

	info := JoinInfo{Command: command, Until: token.Until}
	// The machine joins as a worker, so it reaches the API as a worker does.
	worker := v1alpha1.Host{Roles: []v1alpha1.Role{v1alpha1.Worker}}
	switch addresses := c.EndpointAddresses(worker); {
	case !c.UsesEndpoint(worker):
		info.Hosts = strings.TrimSpace(cluster.NodeAddress(*c.Host(controlPlane)) + " " + c.Endpoint.Name)
	case len(addresses) > 0:
		info.Hosts = addresses[0] + " " + c.Endpoint.Name
	}
	return info
}
