package converge

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// waits is how long a certificate signing request may be pending for no known reason before it is reported. The
// approver takes milliseconds, and looks at everything again after 5 minutes.
const waits = 2 * time.Minute

// The signers of kubelets' certificates.
const (
	servingSigner = "kubernetes.io/kubelet-serving"
	clientSigner  = "kubernetes.io/kube-apiserver-client-kubelet"
)

// ofRequests is about kubelets' certificate signing requests that are pending.
func (v *seen) ofRequests(f *found, requests []kubeapi.RequestFound) {
	sans := clusterobjects.SANsOf(v.cluster)
	said := map[string]bool{} // a kubelet asks again every 15 minutes
	for _, r := range requests {
		host := strings.TrimPrefix(r.User, "system:node:")
		pending := fmt.Sprintf("the certificate signing request (CSR) %s (%s) is pending since %s",
			r.Name, r.Signer, r.Since.Format(time.RFC3339))
		switch why, remedy := v.whyPending(r, sans); {
		case said[host+why]:
		case why != "":
			said[host+why] = true
			f.warn(host, pending+": "+why, remedy)
		case (r.Signer == servingSigner || r.Signer == clientSigner) && v.now.Sub(r.Since) >= waits:
			f.warn(host, pending,
				"\"kubectl -n kube-system logs deployment/kubewright-approver\" shows why it is not approved; "+
					"further names and addresses of a host belong in its kubeletSANs; "+
					"if it is legitimate: \"kubectl certificate approve "+r.Name+"\"")
		}
	}
}

// whyPending is what the cluster file has against a request, if anything. A kubelet can ask for what it likes, so the
// remedy never is to give it what is another's.
func (v *seen) whyPending(r kubeapi.RequestFound, sans clusterobjects.SANs) (why, remedy string) {
	name, node := strings.CutPrefix(r.User, "system:node:")
	h := v.cluster.Host(name)
	if r.Signer != servingSigner || !node || h == nil {
		return "", ""
	}
	deny := "Do not approve it. Find out who gave the node that (\"kubectl get node " + name +
		" -o yaml --show-managed-fields\"), correct it, and deny the request"
	approved := sans.Approved(*h)
	var lacking []string
	for _, san := range r.SANs {
		switch other := sans.Other(*h, san); {
		case slices.Contains(approved, san):
		case other != "":
			return fmt.Sprintf("it asks for %q, which belongs to %s", san, other), deny
		case net.ParseIP(san) == nil && len(validation.IsDNS1123Subdomain(strings.ToLower(san))) > 0:
			return fmt.Sprintf("it asks for %.100q, which is no host name", san), deny
		default:
			lacking = append(lacking, fmt.Sprintf("%q", san))
		}
	}
	if len(lacking) == 0 {
		return "", ""
	}
	list := strings.Join(lacking, ", ")
	return "it asks for " + list + ", which the cluster file does not give this host",
		"If your cloud confirms that they are this host's, add kubeletSANs: [" + list + "] to it and apply. " +
			"\"kubectl logs\", \"kubectl exec\" and metrics fail on a node without a valid certificate"
}
