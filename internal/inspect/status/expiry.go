package status

import (
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// addCertificateFindings adds one finding per host and kind of certificate, not one per certificate.
func (c *checker) addCertificateFindings() {
	for _, h := range c.cluster.Hosts {
		why := c.found[h.Name].Get(credential.CertificatesReport{}.ID(), &[]credential.CertificateFound{})
		if why != "" && c.unreachable(h.Name) == "" {
			c.fail(condition.NotChecked, h.Name, "cannot read the certificates: "+why,
				"Check /etc/kubernetes and /var/lib/kubelet/pki on the host")
		}

		for _, kind := range []struct {
			is     func(CertificateStatus) bool
			remedy string
		}{
			{func(cert CertificateStatus) bool { return cert.CA },
				"Run \"kubewright certificates rotate --ca NAME\" to replace a CA"},
			{func(cert CertificateStatus) bool { return !cert.CA && strings.HasPrefix(cert.Path, kubeletDir) },
				"Kubelets renew their own certificates. \"journalctl -u kubelet\" on the host shows why this one " +
					"does not, and \"kubectl get csr\" shows whether its request is pending"},
			{func(cert CertificateStatus) bool { return cert.Path == credential.ExternalEtcdClient },
				"Replace the file in etcd.external.certificate with a new certificate, then apply"},
			{func(cert CertificateStatus) bool {
				return !cert.CA && !strings.HasPrefix(cert.Path, kubeletDir) &&
					cert.Path != credential.ExternalEtcdClient
			},
				"Run \"kubewright apply\" to renew them"},
		} {
			var over, soon []string
			for _, cert := range c.parts.Certificates {
				switch {
				case cert.Host != h.Name || !kind.is(cert):
				case cert.Problem != "":
					over = append(over, cert.Path+": "+cert.Problem)
				case cert.State == Unhealthy:
					over = append(over, path.Base(cert.Path)+" expired on "+cert.Until.Format(time.DateOnly))
				case cert.Near:
					soon = append(soon, path.Base(cert.Path)+" on "+cert.Until.Format(time.DateOnly))
				}
			}

			if len(over) > 0 {
				message := "certificates are expired or invalid: " + strings.Join(over, ", ")
				c.fail(condition.CertificateExpired, h.Name, message, kind.remedy)
			}
			if len(soon) > 0 {
				c.warn(condition.CertificateExpiring, h.Name, "certificates expire soon: "+strings.Join(soon, ", "),
					kind.remedy)
			}
		}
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

// certificates returns the certificates on a host, with their expiry status.
func (v *statusData) certificates(host string) []CertificateStatus {
	var found []credential.CertificateFound
	if v.unreachable(host) != "" || v.found[host].Get(credential.CertificatesReport{}.ID(), &found) != "" {
		return nil
	}

	var list []CertificateStatus
	for _, c := range found {
		s := CertificateStatus{Host: host, State: Healthy, CertificateFound: c}
		lasts := c.Until.Sub(c.From)
		limit := min(expiryWarningTime, lasts/3)
		if strings.HasPrefix(c.Path, kubeletDir) {
			limit = min(expiryWarningTime, lasts/10)
		}
		switch left := c.Until.Sub(v.now); {
		case c.Problem != "" || left <= 0:
			s.State = Unhealthy
		case left < limit:
			s.Near = true
		}

		list = append(list, s)
	}
	return list
}
