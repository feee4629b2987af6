//go:build quick

package timing

import "time"

const (
	// Hold is too short to detect every crash loop.
	Hold = 2 * time.Second
	// Patience is too short for a service on a loaded host.
	Patience = 5 * time.Second
	// Recovery is too short for a network that is slow to converge.
	Recovery = 20 * time.Second
	// MinCertificateValidity is the shortest lifetime that Kubernetes signs certificates for.
	MinCertificateValidity = 10 * time.Minute
)
