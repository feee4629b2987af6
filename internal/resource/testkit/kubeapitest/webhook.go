package kubeapitest

import (
	"net/http"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

// AddDeadWebhook registers the webhook dead.example.com, and makes it fail all writes to paths with the given suffix.
func AddDeadWebhook(a *kubetest.API, suffix string) {
	a.Put("{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, " +
		"metadata: {name: dead}, webhooks: [{name: dead.example.com}]}")
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodGet || !strings.HasSuffix(r.URL.Path, suffix) {
			return nil
		}
		return &kubetest.Failure{Code: http.StatusInternalServerError,
			Message: `Internal error occurred: failed calling webhook "dead.example.com": service "dead" not found`}
	})
}
