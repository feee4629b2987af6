package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func keysInRotation() []status.KeyStatus {
	return []status.KeyStatus{
		{Name: rotation.Kubernetes, Generation: 3, Stage: rotation.Issued},
		{Name: rotation.Etcd, Generation: 1, Stage: rotation.Done},
		{Name: rotation.FrontProxy, Generation: 2, Stage: rotation.Done, Bridged: true},
		{Name: rotation.Kubelet},
		{Name: rotation.ServiceAccounts, Generation: 1, Stage: rotation.Done},
		{Name: rotation.Encryption, Generation: 1, Stage: rotation.Done},
	}
}

func TestCertificatesOfManyHosts(t *testing.T) {
	list := status.CertificateList{Keys: keysInRotation(), Unknown: map[string]string{}}
	for i := range 5000 {
		host := fmt.Sprintf("w%04d", i)
		if i >= 4900 {
			list.Unknown[host] = "the host is unreachable: no route to " + host
			continue
		}

		add := func(file, signer, user, renewer string, days int) *status.ListedCertificate {
			c := status.ListedCertificate{UsedBy: user, RenewedBy: renewer}
			c.Host = host
			c.State = status.Healthy
			c.CertificateFound = credential.CertificateFound{Path: file, Issuer: "kubernetes", IssuerKeyID: signer,
				KeyID: signer, CA: renewer == "rotation", Until: time.Date(2027, 1, days, 0, 0, 0, 0, time.UTC)}
			list.Certificates = append(list.Certificates, c)
			return &list.Certificates[len(list.Certificates)-1]
		}

		signers := []string{"0a1b2c3d4e", "f9e8d7c6b5"}
		add("/etc/kubernetes/pki/ca.crt", signers[0], "all", "rotation", 1000)
		add("/etc/kubernetes/pki/ca.crt", signers[1], "all", "rotation", 3000)
		add("/var/lib/kubelet/pki/kubelet-client-current.pem", signers[i%2], "kubelet", "kubelet",
			100-i%100).Near = i%100 > 70
		if i < 2 {
			c := add("/etc/kubernetes/controller-manager.conf", signers[1], "controllers", "timer", -9)
			c.State = status.Unhealthy
			c.Problem = []string{"", "it holds no certificate"}[i]
		}
	}

	text := keyTable(list) + certificateTable(list) + CertificateProblems(list)
	compareGolden(t, "certificates.golden", text)
	for line := range strings.SplitSeq(text, "\n") {
		if len(line) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
}
