package status

import (
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// addCertificateFindings adds one finding per host and kind of certificate, not one per certificate.
func (c *checker) addCertificateFindings() {
	byHost := map[string][]CertificateStatus{}
	for _, cert := range c.parts.Certificates {
		byHost[cert.Host] = append(byHost[cert.Host], cert)
	}

	for _, h := range c.cluster.Hosts {
		why := c.found[h.Name].Get(credential.CertificatesReport{}, &[]credential.CertificateFound{})
		if why != "" && c.unreachable(h.Name) == "" {
			c.fail(condition.NotChecked, h.Name, "cannot read the certificates: "+why,
				"Check /etc/kubernetes and /var/lib/kubelet/pki on the host")
		}

		for _, kind := range certificateKinds {
			c.addExpiryFindings(h.Name, lists.Filter(byHost[h.Name], kind.includes), kind.remedy)
		}
	}
}

// certificateKinds groups certificates by the way in which they are renewed.
var certificateKinds = []struct {
	includes func(CertificateStatus) bool
	remedy   string
}{
	{isCA, "Run \"kubewright certificates rotate --ca NAME\" to replace a CA"},
	{isRenewedByKubelet, "Kubelets renew their own certificates. \"journalctl -u kubelet\" on the host shows why " +
		"this one does not, and \"kubectl get csr\" shows whether its request is pending"},
	{isExternalEtcdClient, "Replace the file in etcd.external.certificate with a new certificate, then apply"},
	{isRenewedByApply, "Run \"kubewright apply\" to renew them"},
}

func isCA(c CertificateStatus) bool { return c.CA }

func isRenewedByKubelet(c CertificateStatus) bool {
	return !c.CA && strings.HasPrefix(c.Path, kubeletDir)
}

func isExternalEtcdClient(c CertificateStatus) bool { return c.Path == credential.ExternalEtcdClient }

func isRenewedByApply(c CertificateStatus) bool {
	return !isCA(c) && !isRenewedByKubelet(c) && !isExternalEtcdClient(c)
}

// addExpiryFindings adds an error for the certificates that are expired or invalid, and a warning for those that expire
// soon.
func (c *checker) addExpiryFindings(host string, certificates []CertificateStatus, remedy string) {
	var invalid, expiring []string
	for _, cert := range certificates {
		switch {
		case cert.Problem != "":
			invalid = append(invalid, cert.Path+": "+cert.Problem)
		case cert.State == Unhealthy:
			invalid = append(invalid, path.Base(cert.Path)+" expired on "+cert.Until.Format(time.DateOnly))
		case cert.Near:
			expiring = append(expiring, path.Base(cert.Path)+" on "+cert.Until.Format(time.DateOnly))
		}
	}

	if len(invalid) > 0 {
		c.fail(condition.CertificateExpired, host, "certificates are expired or invalid: "+strings.Join(invalid, ", "),
			remedy)
	}
	if len(expiring) > 0 {
		c.warn(condition.CertificateExpiring, host, "certificates expire soon: "+strings.Join(expiring, ", "), remedy)
	}
}

// CertificateStatus describes a certificate on a host. It is unhealthy if it is expired or cannot be read.
type CertificateStatus struct {
	Host  string `json:"host"`
	State Health `json:"state"`
	// Near is true if the certificate expires soon.
	Near bool `json:"near,omitempty"`
	credential.CertificateFound
}

// expiryWarningTime is the remaining validity below which a certificate is reported. An apply renews certificates
// much earlier (see pki.Problem).
const expiryWarningTime = 30 * 24 * time.Hour

// kubeletDir holds the certificates that kubelets renew themselves, at 70 to 90 % of their lifetime
// (client-go/util/certificate, v0.37).
const kubeletDir = "/var/lib/kubelet/"

// certificates returns the certificates on a host, with their expiry status. It returns nil if the host is unreachable
// or its report has failed.
func (v *statusData) certificates(host string) []CertificateStatus {
	var found []credential.CertificateFound
	if v.unreachable(host) != "" || v.found[host].Get(credential.CertificatesReport{}, &found) != "" {
		return nil
	}

	var list []CertificateStatus
	for _, c := range found {
		s := CertificateStatus{Host: host, State: Healthy, CertificateFound: c}
		// Warn about a short-lived certificate only in the last third of its lifetime. For a kubelet's certificate,
		// warn only in the last tenth, because the kubelet may renew it as late as at 90 % of the lifetime.
		lifetime := c.Until.Sub(c.From)
		warningTime := min(expiryWarningTime, lifetime/3)
		if strings.HasPrefix(c.Path, kubeletDir) {
			warningTime = min(expiryWarningTime, lifetime/10)
		}
		switch remaining := c.Until.Sub(v.now); {
		case c.Problem != "" || remaining <= 0:
			s.State = Unhealthy
		case remaining < warningTime:
			s.Near = true
		}

		list = append(list, s)
	}
	return list
}
