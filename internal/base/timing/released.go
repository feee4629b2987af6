//go:build !quick

package timing

import "time"

const (
	// Hold is how long a restarted service must stay healthy before a rollout moves to the next host. Kubelets and
	// systemd restart a crashed service after 10 seconds, so a shorter hold could mistake a crash loop for health.
	Hold = 12 * time.Second
	// Patience is how long apply waits for a service that does not respond before it restarts the service.
	Patience = 30 * time.Second
	// Recovery is how long a changed node may take to run and connect a new Pod again. Network plugins and kube-proxy
	// back off for up to a minute after they have lost the API.
	Recovery = 90 * time.Second
	// MinCertificateValidity is the lowest value of certificates.validity.
	MinCertificateValidity = time.Hour
)
