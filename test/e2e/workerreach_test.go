package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// checkFlannelToken checks that the token which a worker holds for flannel can change only that worker's Node.
func (o operator) checkFlannelToken(t *testing.T, worker, other string) {
	pod := o.kube(t, "-n kube-flannel get pods -o jsonpath='{.items[0].metadata.uid}' --field-selector spec.nodeName="+
		worker)
	token := o.on(t, worker,
		"cat /var/lib/kubelet/pods/"+strings.TrimSpace(pod)+"/volumes/kubernetes.io~projected/*/token")

	// kubectl would first get the status, which flannel may not.
	client, err := dynamic.NewForConfig(&rest.Config{Host: "https://" + o.address(t, "m1") + ":6443",
		BearerToken:     strings.TrimSpace(token),
		TLSClientConfig: rest.TLSClientConfig{CAData: []byte(o.on(t, "m1", "cat /etc/kubernetes/pki/ca.crt"))},
		Proxy:           http.ProxyURL(nil)})
	noError(t, err)
	patch := func(node, metadata string) string {
		_, err := client.Resource(corev1.SchemeGroupVersion.WithResource("nodes")).Patch(t.Context(), node,
			types.MergePatchType, []byte(`{"metadata":`+metadata+`}`),
			metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, "status")
		if err != nil {
			return err.Error()
		}
		return "patch accepted"
	}

	const annotation = `{"annotations":{"flannel.alpha.coreos.com/public-ip":"192.0.2.1"}}`
	mentions(t, patch(worker, annotation), "patch accepted")
	mentions(t, patch(other, annotation), "flannel may change only the Node that it runs on")
	mentions(t, patch(worker, `{"labels":{"node-role.kubernetes.io/control-plane":""}}`),
		"flannel may not change the labels of a Node")
}

// renewalRequest returns the request with which a node's kubelet renews its client certificate.
func renewalRequest(t *testing.T, node string) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	noError(t, err)
	subject := pkix.Name{CommonName: "system:node:" + node, Organization: []string{"system:nodes"}}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: subject}, key)
	noError(t, err)

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request})
	return fmt.Sprintf(`{"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
"metadata": {"name": "renewal"}, "spec": {"signerName": "kubernetes.io/kube-apiserver-client-kubelet",
"usages": ["digital signature", "client auth"], "request": %q}}`, base64.StdEncoding.EncodeToString(text))
}

// checkRemovedWorker removes a worker, uses a copy of its kubelet's key, and adds the worker again.
func (o operator) checkRemovedWorker(t *testing.T, worker string) {
	dir := t.TempDir()
	o.write(t, filepath.Join(dir, "key"), o.on(t, worker, "cat /var/lib/kubelet/pki/kubelet-client-current.pem"))
	o.write(t, filepath.Join(dir, "renewal"), renewalRequest(t, worker))
	o.write(t, filepath.Join(dir, "node"), `{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "`+worker+`"}}`)
	o.copyTo(t, "m1", dir, "/root/copied")
	create := func(object string) string {
		return o.on(t, "m1", "cd /root/copied && kubectl --kubeconfig=/dev/null --request-timeout=20s "+
			"--certificate-authority=/etc/kubernetes/pki/ca.crt --server=https://"+o.address(t, "m1")+":6443 "+
			"--client-certificate=key --client-key=key create --validate=false --dry-run=server -f "+object+" 2>&1; true")
	}
	mentions(t, create("renewal"), "renewal created")

	withWorker := must(t, "cat", filepath.Join(o.dir, "cluster.yaml"))
	o.must(t, "node", "remove", worker, "--apply", "--yes")
	o.nothing(t, "after removing a worker")
	const refusal = "this host left the cluster"
	mentions(t, create("node"), refusal)
	mentions(t, create("renewal"), refusal)

	o.writeFile(t, "cluster.yaml", withWorker)
	o.must(t, "apply", "--yes")
	o.ready(t)
	o.on(t, "m1", "rm -r /root/copied")
}

// checkProvisionerPlacement checks that the token of the storage provisioner is on no worker.
func (o operator) checkProvisionerPlacement(t *testing.T) {
	t.Helper()
	node := o.kube(t, "-n local-path-storage get pods -l app=local-path-provisioner -o jsonpath='{.items[0].spec.nodeName}'")
	mentions(t, o.kube(t, "get nodes -l node-role.kubernetes.io/control-plane -o name"), "node/"+strings.TrimSpace(node))
}
