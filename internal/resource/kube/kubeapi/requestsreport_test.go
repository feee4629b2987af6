package kubeapi_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestRequestsReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	const kind = "apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest"
	a.Put(`{` + kind +
		`, metadata: {name: csr-2, creationTimestamp: "2026-11-27T11:00:00Z"}, spec: {signerName: kubernetes.io/kubelet-serving, username: "system:node:w1"}}`)
	a.Put(`{` + kind + `, metadata: {name: csr-1}, status: {conditions: [{type: Approved, status: "True"}]}}`)
	got, err := kubeapi.RequestsReport{API: api}.Look(t.Context(), env)
	want := []kubeapi.RequestFound{{Name: "csr-2", Signer: "kubernetes.io/kubelet-serving", User: "system:node:w1",
		Since: time.Date(2026, 11, 27, 11, 0, 0, 0, time.UTC)}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Look() = %+v, %v; want %+v", got, err, want)
	}
}
