package cluster

import "time"

// CertificateValidity returns the lifetime of new certificates. Validation of the cluster file guarantees that it is
// set.
func (c *Cluster) CertificateValidity() time.Duration {
	d, _ := time.ParseDuration(c.Certificates.Validity)
	return d
}
