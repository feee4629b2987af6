package kubeapi_test

import (
	"encoding/base64"
	"errors"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// respondWithStatus simulates a controller that sets the given status on each approved request.
func respondWithStatus(a *kubetest.API, status string) {
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if dir, last := path.Split(r.URL.Path); r.Method == http.MethodPatch && last == "approval" {
			go a.Put(`{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: ` +
				path.Base(dir) + `}, status: ` + status + `}`)
		}
		return nil
	})
}

func TestUserCertificate(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	u := kubeapi.UserCertificate{API: api, Request: []byte("the request"), TTL: time.Hour}
	respondWithStatus(a, `{certificate: `+base64.StdEncoding.EncodeToString([]byte("the certificate"))+`}`)
	certificate, err := u.Issue(t.Context(), env)
	if err != nil || string(certificate) != "the certificate" {
		t.Fatalf("Issue() = %q, %v; want the certificate from the request's status", certificate, err)
	}

	asked := a.Requests()
	if len(asked) < 3 || !strings.HasPrefix(asked[0],
		"PATCH /apis/certificates.k8s.io/v1/certificatesigningrequests/kubewright-user-") ||
		!strings.Contains(asked[1], "/approval?") {
		t.Errorf("requests:\n%s", strings.Join(asked, "\n"))
	}
	if strings.HasPrefix(asked[len(asked)-1], http.MethodDelete) {
		t.Error("the request was deleted instead of staying visible to users")
	}
}

// A failed request is deleted, so that it cannot be signed later.
func TestUserCertificateThatIsNotSigned(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	u := kubeapi.UserCertificate{API: api, Request: []byte("the request"), TTL: time.Hour}
	respondWithStatus(a, `{conditions: [{type: Failed, status: "True", reason: SignerValidationFailure, message: refused}]}`)
	if _, err := u.Issue(t.Context(), env); err == nil ||
		!strings.Contains(err.Error(), "SignerValidationFailure: refused") {
		t.Errorf("Issue() of a failed request = %v; want the signer's reason and message", err)
	}

	asked := a.Requests()
	if last := asked[len(asked)-1]; !strings.HasPrefix(last,
		"DELETE /apis/certificates.k8s.io/v1/certificatesigningrequests/kubewright-user-") {
		t.Errorf("last request = %s", last)
	}
	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden,
			Message: "system:masters group is not allowed"}
	})

	_, err := u.Issue(t.Context(), env)
	if _, passes := errors.AsType[resource.TransientError](err); err == nil || passes ||
		!strings.Contains(err.Error(), "system:masters group is not allowed") {
		t.Errorf("Issue() of a forbidden request = %v; want a permanent error that quotes the API server", err)
	}
}
