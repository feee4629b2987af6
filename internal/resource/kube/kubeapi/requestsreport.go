package kubeapi

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// RequestsReport lists the pending CertificateSigningRequests. Its result is a list of RequestFound.
type RequestsReport struct {
	API API `json:"api"`
}

// RequestFound is a pending CertificateSigningRequest.
type RequestFound struct {
	Name string `json:"name"`
	// Signer is the requested signer: "kubernetes.io/kubelet-serving".
	Signer string `json:"signer"`
	// User is the requester: "system:node:w1".
	User  string    `json:"user"`
	Since time.Time `json:"since"`
	// SANs are the requested DNS names and IP addresses.
	SANs []string `json:"sans,omitempty"`
}

// maxPendingRequests limits the result to about 10 MB. A kubelet without approval adds a request every 15 minutes.
const maxPendingRequests = 50_000

// ID is the same on every host.
func (r RequestsReport) ID() resource.ID {
	return resource.ID{Kind: "certificate-requests", Name: "cluster"}
}

// Look returns the pending requests, sorted by name.
func (r RequestsReport) Look(ctx context.Context, env *resource.Env) ([]RequestFound, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	found := []RequestFound{}
	pending := 0
	requests := kube.Ref{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest"}
	if err := c.Each(ctx, requests, func(u *unstructured.Unstructured) {
		if conditions, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions"); len(conditions) > 0 {
			return // approved, denied or failed
		}
		pending++
		if pending > maxPendingRequests {
			return // only count the rest, for the error below
		}
		request := RequestFound{Name: u.GetName(), Since: u.GetCreationTimestamp().UTC(), SANs: requestedSANs(u)}
		request.Signer, _, _ = unstructured.NestedString(u.Object, "spec", "signerName")
		request.User, _, _ = unstructured.NestedString(u.Object, "spec", "username")
		found = append(found, request)
	}); err != nil {
		return nil, MarkTransient(err)
	}

	if pending > maxPendingRequests {
		return nil, fmt.Errorf("%d are pending, which exceeds the limit of %d", pending, maxPendingRequests)
	}
	slices.SortFunc(found, func(a, b RequestFound) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

// requestedSANs returns the SANs in a request, or none if it cannot be parsed.
func requestedSANs(u *unstructured.Unstructured) []string {
	encoded, _, _ := unstructured.NestedString(u.Object, "spec", "request")
	text, _ := base64.StdEncoding.DecodeString(encoded)
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil
	}
	return append(request.DNSNames, words.Strings(request.IPAddresses)...)
}
