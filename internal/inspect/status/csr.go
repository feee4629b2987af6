package status

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// maxPendingTime is how long a certificate signing request may be pending for no known reason before it is reported.
// The approver takes milliseconds, and rechecks all requests every 5 minutes.
const maxPendingTime = 2 * time.Minute

// The signers of kubelet certificates.
const (
	servingSigner = "kubernetes.io/kubelet-serving"
	clientSigner  = "kubernetes.io/kube-apiserver-client-kubelet"
)

// addCSRFindings reports pending certificate signing requests of kubelets. A request that the cluster file does not
// allow is reported at once, and any other request once it has been pending for maxPendingTime.
func (c *checker) addCSRFindings(requests []kubeapi.RequestFound) {
	sans := cluster.SANsOf(c.cluster)
	// report each reason once per host: a kubelet creates a new request every 15 minutes
	reported := map[string]bool{}
	for _, r := range requests {
		host := strings.TrimPrefix(r.User, "system:node:")
		message := fmt.Sprintf("certificate signing request (CSR) %s (%s) has been pending since %s",
			r.Name, r.Signer, r.Since.Format(time.RFC3339))
		isKubeletRequest := r.Signer == servingSigner || r.Signer == clientSigner
		switch why, remedy := c.whyPending(r, sans); {
		case reported[host+why]: // already reported
		case why != "":
			reported[host+why] = true
			c.warn(condition.CSRPending, host, message+": "+why, remedy)
		case isKubeletRequest && c.now.Sub(r.Since) >= maxPendingTime:
			c.warn(condition.CSRPending, host, message,
				"Check \"kubectl -n kube-system logs deployment/kubewright-approver\" for why it is not approved. "+
					"Additional names and addresses of a host belong in its kubeletSANs. If the request is "+
					"legitimate, run \"kubectl certificate approve "+r.Name+"\"")
		}
	}
}

// whyPending returns the reason, if any, why the cluster file does not allow a certificate signing request. A kubelet
// can request any name, so the remedy never suggests granting a name that belongs to another host.
func (v *statusData) whyPending(r kubeapi.RequestFound, sans cluster.SANs) (why, remedy string) {
	name, isNode := strings.CutPrefix(r.User, "system:node:")
	h := v.cluster.Host(name)
	if r.Signer != servingSigner || !isNode || h == nil {
		return "", ""
	}

	denyRemedy := "Do not approve the request. Find out who set this address on the node (\"kubectl get node " + name +
		" -o yaml --show-managed-fields\"), correct it, and deny the request"
	approvedNames, approvedAddresses := sans.Approved(*h)
	approved := slices.Concat(approvedNames, approvedAddresses)
	var unlisted []string
	for _, san := range r.SANs {
		isIP := net.ParseIP(san) != nil
		isHostName := len(validation.IsDNS1123Subdomain(strings.ToLower(san))) == 0
		switch owner := sans.ConflictingOwner(*h, san); {
		case slices.Contains(approved, san): // the cluster file allows this name
		case owner != "":
			return fmt.Sprintf("it requests %q, which belongs to %s", san, owner), denyRemedy
		case !isIP && !isHostName:
			return fmt.Sprintf("it requests %.100q, which is not a valid host name", san), denyRemedy
		default:
			unlisted = append(unlisted, fmt.Sprintf("%q", san))
		}
	}

	if len(unlisted) == 0 {
		return "", ""
	}
	list := strings.Join(unlisted, ", ")
	return "it requests " + list + ", which the cluster file does not list for this host",
		"If your cloud provider confirms that these belong to this host, add kubeletSANs: [" + list +
			"] to the host and apply. \"kubectl logs\", " +
			"\"kubectl exec\" and metrics fail on a node without a valid certificate"
}
