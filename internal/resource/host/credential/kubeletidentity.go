package credential

import (
	"context"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletIdentity issues the first client certificate for the kubelet of a control plane node, which cannot request one
// from an API server that it has yet to start. The kubelet then renews the certificate by itself
// (/var/lib/kubelet/pki/kubelet-client-current.pem). It is issued again if it has expired or belongs to another CA or
// node. The resource also manages /etc/kubernetes/kubelet.conf.
type KubeletIdentity struct {
	// Cluster and Server are as in Kubeconfig.
	Cluster string `json:"cluster"`
	Server  string `json:"server"`
	// Request specifies the certificate, whose common name is system:node:NAME.
	Request pki.Request `json:"request"`
}

// ID is the same on every host.
func (k KubeletIdentity) ID() resource.ID {
	return resource.ID{Kind: "kubelet-identity", Name: "kubelet"}
}

// Requested implements resource.Certified.
func (k KubeletIdentity) Requested() pki.Request { return k.Request }

// Keeps returns the files that Apply may replace.
func (k KubeletIdentity) Keeps() []string { return []string{kubeletConf, KubeletClientPair} }

func (k KubeletIdentity) node() string { return strings.TrimPrefix(k.Request.CommonName, nodeUser("")) }

// Observe checks the current certificate, regardless of its origin, and kubelet.conf.
func (k KubeletIdentity) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return observeKubelet(ctx, env, k.node(), k.Server, k.Request.Trust)
}

// Diff reports the creation or renewal of the credentials, with the reason.
func (k KubeletIdentity) Diff(o resource.Observed) []resource.Change {
	why := o.Value("certificate")
	switch {
	case why == "":
		return kubeletConfChanges(o)
	case why == problemAbsent && o.Value("conf") == problemAbsent:
		return []resource.Change{resource.Creation()}
	case why == problemAbsent:
		return append([]resource.Change{{What: "certificate", Old: "absent", New: "present"}}, kubeletConfChanges(o)...)
	}
	return append([]resource.Change{{What: "renewed", Why: why}}, kubeletConfChanges(o)...)
}

// Apply creates the missing or invalid credentials.
func (k KubeletIdentity) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if o.Value("certificate") != "" {
		if err := newKubeletPair(ctx, env, k.ID(), "client", k.Request); err != nil {
			return err
		}
	}
	return writeKubeletConf(ctx, env, o, k.Cluster, k.Server, k.Request.CommonName)
}

// Undo removes the certificate and those with which the kubelet has renewed it.
func (k KubeletIdentity) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return undoKubelet(env, previous)
}
