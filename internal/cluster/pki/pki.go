// Package pki creates and parses keys, CAs and certificates. It does no I/O, apart from reading random numbers, and
// callers pass in the current time. It does not decide which host receives which credential.
package pki

import (
	"net/netip"
	"time"
)

// Algorithm is a key algorithm, named as in kubeadm (encryptionAlgorithm in kubeadm.k8s.io/v1beta4).
type Algorithm string

// The supported algorithms.
const (
	ECDSAP256 Algorithm = "ECDSA-P256"
	ECDSAP384 Algorithm = "ECDSA-P384"
	RSA2048   Algorithm = "RSA-2048"
	RSA3072   Algorithm = "RSA-3072"
	RSA4096   Algorithm = "RSA-4096"
)

// CA names. As with kubeadm, each is also the path of the CA's files below /etc/kubernetes/pki.
const (
	Kubernetes = "ca"
	Etcd       = "etcd/ca"
	FrontProxy = "front-proxy-ca"
	// Kubelet is an optional CA that kubeadm does not have.
	Kubelet = "kubelet-ca"
)

// CAs returns the names of the CAs that every cluster has.
func CAs() []string { return []string{Kubernetes, Etcd, FrontProxy} }

// Request describes the desired content of a certificate.
type Request struct {
	// CA is the name of the signing CA.
	CA string `json:"authority"`
	// CommonName and Organizations are the user name and groups in Kubernetes.
	CommonName    string   `json:"commonName"`
	Organizations []string `json:"organizations,omitempty"`
	// DNSNames and Addresses are the subject alternative names.
	DNSNames  []string     `json:"dnsNames,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Server and Client select the extended key usages.
	Server bool `json:"server,omitempty"`
	Client bool `json:"client,omitempty"`
	// Algorithm is the required key algorithm.
	Algorithm Algorithm `json:"algorithm"`
	// Validity is the lifetime of the certificate, from the time of signing.
	Validity time.Duration `json:"validity"`
	// Trust is the content of the CA file in the current rotation stage, and Chain holds the intermediate certificates
	// to append, both in PEM form. They are needed because a plan is computed before the CA file changes. If Trust is
	// empty, the file on disk is used.
	Trust string `json:"trust,omitempty"`
	Chain string `json:"chain,omitempty"`
}
