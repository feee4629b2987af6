package credential

import (
	"context"
	"strings"

	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletIdentity is the first certificate of the kubelet of a machine that cannot ask an API server for one, since it
// is to run it: a control plane. The kubelet renews it by itself (/var/lib/kubelet/pki/kubelet-client-current.pem); it
// is made again when it has expired or is of another CA or node. /etc/kubernetes/kubelet.conf goes with it.
type KubeletIdentity struct {
	// Cluster and Server are those of a Kubeconfig.
	Cluster string `json:"cluster"`
	Server  string `json:"server"`
	// Request is what the certificate says: system:node:NAME.
	Request pki.Request `json:"request"`
}

// ID is the same everywhere.
func (k KubeletIdentity) ID() resource.ID {
	return resource.ID{Kind: "kubelet-identity", Name: "kubelet"}
}

// Requested is what it says.
func (k KubeletIdentity) Requested() pki.Request { return k.Request }

// Keeps are the files that it may replace.
func (k KubeletIdentity) Keeps() []string { return []string{kubeletConf, currentPair} }

func (k KubeletIdentity) node() string { return strings.TrimPrefix(k.Request.CommonName, nodeUser("")) }

// Observe looks at the certificate in use, whoever made it, and at what leads the kubelet to it.
func (k KubeletIdentity) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return observeKubelet(ctx, env, k.node(), k.Server, k.Request.Trust)
}

// Diff says why it is re-created.
func (k KubeletIdentity) Diff(o resource.Observed) []resource.Change {
	why := o.Value("certificate")
	switch {
	case why == "":
		return kubeletConfChanges(o)
	case why == noneThere && o.Value("conf") == noneThere:
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	case why == noneThere:
		return append([]resource.Change{{What: "certificate", Old: "absent", New: "present"}}, kubeletConfChanges(o)...)
	}
	return append([]resource.Change{{What: "renewed", Why: why}}, kubeletConfChanges(o)...)
}

// Apply makes what is missing.
func (k KubeletIdentity) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if o.Value("certificate") != "" {
		if err := newKubeletPair(ctx, env, k.ID(), "client", k.Request); err != nil {
			return err
		}
	}
	return writeKubeletConf(ctx, env, o, k.Cluster, k.Server, k.Request.CommonName)
}

// Undo takes it away, and what the kubelet renewed it by.
func (k KubeletIdentity) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return undoKubelet(env, previous)
}
