package fromcluster

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestImportKeepsExternalEtcds(t *testing.T) {
	f := newFixture(t, "cp1 cp2")
	var firstKey string
	for name, servers := range map[string]string{"cp1": "https://e1:2379,https://e2:2379",
		"cp2": "https://e2:2379,https://e1:2379"} {
		delete(f.files[name], manifestPath(etcd))
		delete(f.files[name], credential.PKIDir+"/etcd/server.crt")
		delete(f.facts[name].Kubernetes.CAs, pki.Etcd)
		certificate, key := resourcetest.Pair(resourcetest.NewCA(), pki.Request{CA: pki.Etcd, CommonName: name,
			Client: true, Algorithm: pki.ECDSAP256, Validity: resourcetest.Year}, 0)
		f.write(name, credential.PKIDir+"/etcd/ca.crt", certificate)
		f.write(name, credential.PKIDir+"/apiserver-etcd-client.crt", certificate)
		f.write(name, credential.PKIDir+"/apiserver-etcd-client.key", key)
		f.replace(name, manifestPath(apiServer), "https://127.0.0.1:2379", servers)
		f.flags(name, apiServer, etcdOverrides+"=/events#https://e4:2379;https://e5:2379")
		if name == "cp1" {
			firstKey = key
		}
	}

	r := f.importsCleanly()
	expect(t, r.Content, "endpoints: - https://e1:2379 - https://e2:2379",
		"eventsEndpoints: - https://e4:2379 - https://e5:2379", "!PRIVATE")
	expect(t, describe(r.Findings, false), "cluster-files/etcd-client.key gives full access")
	if r.Attachments["cluster-files/etcd-client.key"] != firstKey {
		t.Error("the client key of cp1 was not copied")
	}

	r.Content = strings.Replace(r.Content, "/registry", "/other", 1)
	expect(t, describe(f.check(r, "v1.34.4"), true), "--etcd-prefix=/registry would be lost")
	f.replace("cp1 cp2", manifestPath(apiServer), "e5:2379", "e5:2379,/pods#https://e6:2379")
	expect(t, describe(f.imported().Findings, true), "/pods#https://e6:2379 would be lost")
	f.facts["cp2"].Kubernetes.CAs[pki.Etcd] = f.facts["cp2"].Kubernetes.CAs[pki.Kubernetes]
	expect(t, describe(f.imported().Findings, true), "would copy /etc/kubernetes/pki/etcd/ca.key")
}
