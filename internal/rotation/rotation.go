// Package rotation is how the keys that control planes share are replaced: the stages, the files of each, and when the
// next may begin. It is pure but for randomness, and knows nothing of hosts.
package rotation

import (
	"slices"

	"github.com/kubewright/kubewright/internal/pki"
)

// Name names a key. Records on hosts hold it.
type Name string

// The keys.
const (
	Kubernetes      Name = "kubernetes"
	Etcd            Name = "etcd"
	FrontProxy      Name = "front-proxy"
	Kubelet         Name = "kubelet"
	ServiceAccounts Name = "service-accounts"
	Encryption      Name = "encryption"
)

// Names are all of them.
func Names() []Name {
	return []Name{Kubernetes, Etcd, FrontProxy, Kubelet, ServiceAccounts, Encryption}
}

// CA is its name in package pki; empty if it is no CA.
func (n Name) CA() string {
	return map[Name]string{
		Kubernetes: pki.Kubernetes, Etcd: pki.Etcd, FrontProxy: pki.FrontProxy, Kubelet: pki.Kubelet,
	}[n]
}

// Title is what messages call it.
func (n Name) Title() string {
	switch n {
	case Kubernetes:
		return "the Kubernetes CA"
	case ServiceAccounts:
		return "the service account key"
	case Encryption:
		return "the encryption key"
	}
	return "the " + string(n) + " CA"
}

// Field is where the cluster file has its generation.
func (n Name) Field() string {
	switch n {
	case FrontProxy:
		return "certificates.authorities.frontProxy"
	case ServiceAccounts:
		return "certificates.serviceAccounts"
	case Encryption:
		return "encryption"
	}
	return "certificates.authorities." + string(n)
}

// Flag chooses it in "kubewright certificates rotate".
func (n Name) Flag() string {
	if n.CA() != "" {
		return "--ca " + string(n)
	}
	return "--" + string(n)
}

// Stage of a rotation. Hosts in neighbouring stages work together. All keys have the same stages, so that those which
// are rotated at once share their restarts.
type Stage string

// The stages, in their order.
const (
	Made     Stage = "made"     // control planes keep the new key
	Trusting Stage = "trusting" // all learn to accept it
	Trusted  Stage = "trusted"  // all do
	Issuing  Stage = "issuing"  // it begins to sign, or to encrypt
	Issued   Stage = "issued"   // it does everywhere; what others have of the old one is replaced
	Retiring Stage = "retiring" // the old one is shut out
	Done     Stage = "done"
)

func stages() []Stage { return []Stage{Made, Trusting, Trusted, Issuing, Issued, Retiring, Done} }

// Reached says whether it is another stage, or a later one. The empty stage has reached none.
func (s Stage) Reached(other Stage) bool {
	return slices.Index(stages(), s) >= slices.Index(stages(), other)
}
