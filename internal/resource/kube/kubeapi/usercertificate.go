package kubeapi

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/random"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// UserCertificate requests a client certificate for a user of the Kubernetes API. The cluster's own client signer
// issues it, so the audit log shows who was granted access and no CA key is needed. The private key stays with the
// requester.
type UserCertificate struct {
	API API `json:"api"`
	// Request is the certificate request (PKCS #10, PEM). Its common name is the user, and its organizations are the
	// groups.
	Request []byte `json:"request"`
	// TTL is the validity period. The minimum is 10 minutes (ValidateCertificateSigningRequest in
	// pkg/apis/certificates/validation, Kubernetes v1.37), and the maximum is the controller manager's
	// --cluster-signing-duration, one year by default.
	TTL time.Duration `json:"ttl"`
}

// MinUserTTL is the shortest validity period that the API accepts.
const MinUserTTL = 10 * time.Minute

// clientSigner is the signer of API client certificates (KubeAPIServerClientSignerName in k8s.io/api/certificates/v1).
const clientSigner = "kubernetes.io/kube-apiserver-client"

// The timeout and polling interval for signing. A running controller manager signs in milliseconds, but electing a new
// leader first takes 15 s (--leader-elect-lease-duration).
const (
	signTime         = 45 * time.Second
	signPollInterval = 250 * time.Millisecond
)

// Issue requests and approves the certificate, and returns it as PEM. The CertificateSigningRequest stays visible to
// users for an hour. If no certificate is issued, Issue deletes it.
func (u UserCertificate) Issue(ctx context.Context, env *resource.Env) (certificate []byte, err error) {
	c, err := u.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	ref := kube.Ref{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest", Name: "kubewright-user-" +
		random.Hex(5)}
	request := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": ref.APIVersion, "kind": ref.Kind, "metadata": map[string]any{"name": ref.Name},
		"spec": map[string]any{
			"request": base64.StdEncoding.EncodeToString(u.Request), "signerName": clientSigner,
			"expirationSeconds": int64(u.TTL / time.Second), "usages": []any{"client auth"},
		},
	}}
	if _, err := c.Apply(ctx, request, notDryRun); err != nil {
		return nil, MarkTransient(fmt.Errorf("creating the CertificateSigningRequest: %w", err))
	}

	defer func() {
		if err == nil {
			return
		}
		// Delete the request so that it is not signed later.
		cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resource.AnswerTime)
		defer cancel()
		if deleteErr := c.Delete(cleanupCtx, ref); deleteErr != nil {
			err = errors.Join(err, fmt.Errorf("could not delete %s: %w", ref, deleteErr))
		}
	}()

	approval := []byte(
		`{"status":{"conditions":[{"type":"Approved","status":"True","reason":"Kubewright","message":"asked for by \"kubewright kubeconfig\""}]}}`)
	if _, err := c.Patch(ctx, ref, types.MergePatchType, approval, "approval"); err != nil {
		return nil, MarkTransient(fmt.Errorf("approving %s: %w", ref, err))
	}
	return u.waitSigned(ctx, env, c, ref)
}

// waitSigned waits until the request at ref is signed, and returns the certificate as PEM.
func (u UserCertificate) waitSigned(
	ctx context.Context, env *resource.Env, c *kube.Client, ref kube.Ref,
) (certificate []byte, err error) {
	why, err := resource.Poll(ctx, env, signPollInterval, signTime, func(ctx context.Context) (why string, err error) {
		live, err := c.Get(ctx, ref)
		if err != nil {
			return "", MarkTransient(fmt.Errorf("reading %s: %w", ref, err))
		}
		var refusal string
		certificate, refusal = signedCertificate(live)
		switch {
		case refusal != "":
			return "", fmt.Errorf("the certificate was not issued: %s", refusal)
		case certificate == nil:
			return "waiting for kube-controller-manager to sign the certificate", nil
		}
		return "", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"the certificate was not signed within %v; check with \"kubewright status\" that "+
				"kube-controller-manager is running, and that it has the CA key", signTime)
	}
	return certificate, err
}

// signedCertificate returns the issued certificate of a request, if any, or the reason why it will never be issued.
func signedCertificate(request *unstructured.Unstructured) (certificate []byte, why string) {
	for _, kind := range []string{"Denied", "Failed"} {
		if status, reason, message := conditionOf(request, kind); status == "True" {
			return nil, resource.WithReason(reason, message)
		}
	}

	text, _, _ := unstructured.NestedString(request.Object, "status", "certificate")
	if text == "" {
		return nil, ""
	}
	certificate, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, "status.certificate is not valid base64"
	}
	return certificate, ""
}

// conditionOf returns an object's condition of the given type. The status is empty if there is no such condition.
func conditionOf(u *unstructured.Unstructured, kind string) (status, reason, message string) {
	list, _, _ := unstructured.NestedSlice(u.Object, "status", "conditions")
	for _, item := range list {
		c, _ := item.(map[string]any)
		if c["type"] == kind {
			status, _ = c["status"].(string)
			reason, _ = c["reason"].(string)
			message, _ = c["message"].(string)
			return status, reason, message
		}
	}
	return "", "", ""
}
