package v1alpha1

// Authorities are the CAs of a cluster.
type Authorities struct {
	// Kubernetes signs for API servers, kubelets and users.
	Kubernetes Authority `json:"kubernetes,omitempty"`
	// Etcd signs for etcd members and their clients.
	Etcd Authority `json:"etcd,omitempty"`
	// FrontProxy signs what API servers show to aggregated API servers.
	FrontProxy Authority `json:"frontProxy,omitempty"`
	// Kubelet signs what API servers show to kubelets, which then accept no other client certificates. It exists once
	// it has a generation or a certificate; by default the Kubernetes CA does its work.
	Kubelet Authority `json:"kubelet,omitempty"`
}

// Authority is a CA.
type Authority struct {
	// Generation counts its keys; 1 by default. A higher one has apply rotate it.
	Generation int `json:"generation,omitempty"`
	// Distrust is the newest generation that is shut out without waiting for those who use it; none by default.
	Distrust int `json:"distrust,omitempty"`
	// Forget is the newest generation by which clients need not recognize API servers any more; none by default.
	Forget int `json:"forget,omitempty"`
	// Certificate is a file with your own CA for this generation, relative to the cluster file; by default Kubewright
	// makes one. An intermediate CA may have its chain behind it.
	Certificate string `json:"certificate,omitempty"`
	// Key is the file with its private key; none by default. It can be left out once the cluster has the CA.
	Key string `json:"key,omitempty"`
}

// ServiceAccounts is the key that signs tokens of service accounts.
type ServiceAccounts struct {
	// Generation counts its keys; 1 by default. A higher one has apply rotate it.
	Generation int `json:"generation,omitempty"`
	// Distrust is the newest generation that is shut out without waiting for those who use it; none by default.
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
		v.say("certificates.authorities.etcd", "none: its CA is etcd.external.ca", "etcd is external")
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
		v.say(at+".key", "a certificate beside it", "it is the key of no certificate")
	}
}

func (v *validation) checkGeneration(of string, generation int) {
	if generation < 0 || generation > maxGeneration {
		v.say(of+".generation", "a number from 1 to 99999999", "it is %d", generation)
	}
}

func (v *validation) checkEarlier(at string, earlier, generation int) {
	if earlier < 0 || earlier >= max(generation, 1) {
		v.say(at, "an earlier generation", "it is %d, and the generation is %d", earlier, max(generation, 1))
	}
}
