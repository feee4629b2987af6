package status

import (
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// addCertificateFindings adds one finding per host and kind of certificate, not one per certificate.
func (v *statusData) addCertificateFindings(f *findingList, s Status) {
	for _, h := range v.cluster.Hosts {
		why := v.found[h.Name].Get(credential.CertificatesReport{}.ID(), &[]credential.CertificateFound{})
		if why != "" && v.unreachable(h.Name) == "" {
			f.fail(h.Name, "cannot read the certificates: "+why,
				"Check /etc/kubernetes and /var/lib/kubelet/pki on the host")
		}
		for _, kind := range []struct {
			is     func(CertificateStatus) bool
			remedy string
		}{
			{func(c CertificateStatus) bool { return c.CA },
				"Run \"kubewright certificates rotate --ca NAME\" to replace a CA"},
			{func(c CertificateStatus) bool { return !c.CA && strings.HasPrefix(c.Path, kubeletDir) },
				"Kubelets renew their own certificates. \"journalctl -u kubelet\" on the host shows why this one " +
					"does not, and \"kubectl get csr\" shows whether its request is pending"},
			{func(c CertificateStatus) bool { return c.Path == credential.ExternalEtcdClient },
				"Replace the file in etcd.external.certificate with a new certificate, then apply"},
			{func(c CertificateStatus) bool {
				return !c.CA && !strings.HasPrefix(c.Path, kubeletDir) && c.Path != credential.ExternalEtcdClient
			},
				"Run \"kubewright apply\" to renew them"},
		} {
			var over, soon []string
			for _, c := range s.Certificates {
				switch {
				case c.Host != h.Name || !kind.is(c):
				case c.Problem != "":
					over = append(over, c.Path+": "+c.Problem)
				case c.State == Unhealthy:
					over = append(over, path.Base(c.Path)+" expired on "+c.Until.Format(time.DateOnly))
				case c.Near:
					soon = append(soon, path.Base(c.Path)+" on "+c.Until.Format(time.DateOnly))
				}
			}
			if len(over) > 0 {
				message := "certificates are expired or invalid: " + strings.Join(over, ", ")
				f.failWithKind(plan.KindCertificate, h.Name, message, kind.remedy)
			}
			if len(soon) > 0 {
				f.warn(h.Name, "certificates expire soon: "+strings.Join(soon, ", "), kind.remedy)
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
