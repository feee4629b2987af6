package v1alpha1

// Authorities are the CAs of a cluster.
type Authorities struct {
	// Kubernetes is the CA for API servers, kubelets and users.
	Kubernetes Authority `json:"kubernetes,omitempty"`
	// Etcd is the CA for etcd members and their clients.
	Etcd Authority `json:"etcd,omitempty"`
	// FrontProxy is the CA for the client certificates that API servers present to aggregated API servers.
	FrontProxy Authority `json:"frontProxy,omitempty"`
	// Kubelet is an optional CA for the client certificates that API servers present to kubelets. Kubelets then accept
	// no other client certificates. Set generation or certificate to enable it; by default, the Kubernetes CA is used.
	Kubelet Authority `json:"kubelet,omitempty"`
}

// Authority is a CA.
type Authority struct {
	// Generation is the version of the CA's key; 1 by default. Increase it and apply to rotate the CA.
	Generation int `json:"generation,omitempty"`
	// Distrust blocks all generations up to this number immediately, without waiting for clients to stop using them;
	// none by default.
	Distrust int `json:"distrust,omitempty"`
	// Forget stops serving cross-certificates for all generations up to this number, so clients that trust only those
	// CAs can no longer verify API servers; none by default.
	Forget int `json:"forget,omitempty"`
	// Certificate is a file with your own CA certificate for this generation, relative to the cluster file. An
	// intermediate CA can be followed by its chain. By default, Kubewright generates a CA.
	Certificate string `json:"certificate,omitempty"`
	// Key is the file with the private key for certificate; none by default. You can remove it once the cluster has the
	// CA.
	Key string `json:"key,omitempty"`
}

// ServiceAccounts configures the key that signs service account tokens.
type ServiceAccounts struct {
	// Generation is the version of the key; 1 by default. Increase it and apply to rotate the key.
	Generation int `json:"generation,omitempty"`
	// Distrust blocks all generations up to this number immediately, without waiting for clients to stop using them;
	// none by default.
	Distrust int `json:"distrust,omitempty"`
}

// maxGeneration leaves room for dates, such as 20261224.
const maxGeneration = 99_999_999

func (v *validation) checkKeys(c *Cluster) {
	all := c.Certificates.Authorities
	v.checkAuthority("kubernetes", all.Kubernetes)
	v.checkAuthority("etcd", all.Etcd)
	v.checkAuthority("frontProxy", all.FrontProxy)
	v.checkAuthority("kubelet", all.Kubelet)
	if c.Etcd.External.Wanted() && all.Etcd != (Authority{}) {
		v.reject("certificates.authorities.etcd", "etcd.external.ca instead", "etcd is external")
	}
	accounts := c.Certificates.ServiceAccounts
	v.checkGeneration("certificates.serviceAccounts", accounts.Generation)
	v.checkEarlier("certificates.serviceAccounts.distrust", accounts.Distrust, accounts.Generation)
	v.checkGeneration("encryption", c.Encryption.Generation)
}

func (v *validation) checkAuthority(name string, a Authority) {
	at := "certificates.authorities." + name
	v.checkGeneration(at, a.Generation)
	v.checkEarlier(at+".distrust", a.Distrust, a.Generation)
	v.checkEarlier(at+".forget", a.Forget, a.Generation)
	if a.Key != "" && a.Certificate == "" {
		v.reject(at+".key", "the certificate field as well", "a key is set without a certificate")
	}
}

func (v *validation) checkGeneration(of string, generation int) {
	if generation < 0 || generation > maxGeneration {
		v.reject(of+".generation", "a number from 1 to 99999999", "it is %d", generation)
	}
}

func (v *validation) checkEarlier(at string, earlier, generation int) {
	if earlier < 0 || earlier >= max(generation, 1) {
		v.reject(at, "an earlier generation", "it is %d, and the generation is %d", earlier, max(generation, 1))
	}
}
