package keyedit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

func someKeys() []status.KeyStatus {
	return []status.KeyStatus{
		{Name: rotation.Kubernetes, Generation: 3, Stage: rotation.Issued},
		{Name: rotation.Etcd, Generation: 1, Stage: rotation.Done},
		{Name: rotation.FrontProxy, Generation: 2, Stage: rotation.Done, Bridged: true},
		{Name: rotation.Kubelet},
		{Name: rotation.ServiceAccounts, Generation: 1, Stage: rotation.Done},
		{Name: rotation.Encryption, Generation: 1, Stage: rotation.Done},
	}
}

func TestKeyEdits(t *testing.T) {
	const head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\n" +
		"hosts: [{name: m1, address: 10.0.0.11, roles: [control-plane]}]\n"
	rotate := func(distrust, all bool) Edit { return Edit{Action: Rotate, All: all, DistrustOld: distrust} }
	plain := rotate(false, false)
	distrust := Edit{Action: Distrust}
	forget := Edit{Action: Forget}
	const ahead = "certificates: {authorities: {kubernetes: {generation: 9, distrust: 7}}}"
	for _, c := range []struct {
		edit Edit
		name rotation.Name
		// The want field lists each key's name and its expected generation, distrust and forget settings.
		file, want, says string
	}{
		{plain, rotation.Etcd, "", "etcd 2 0 0;", ""},
		{plain, rotation.Kubernetes, "", "kubernetes 4 0 0;", "certificates distrust --ca kubernetes"},
		{plain, rotation.Etcd, "certificates: {authorities: {etcd: {certificate: a.crt}}}", "etcd 2 0 0;", "a.crt"},
		{rotate(true, false), rotation.Kubernetes, ahead, "kubernetes 9 8 0;", "to 9, will follow"},
		{rotate(true, false), rotation.Kubelet, "", "kubelet 1 0 0;", ""},
		{rotate(true, true), "", "",
			"kubernetes 4 3 0;etcd 2 1 0;front-proxy 3 2 0;service-accounts 2 1 0;encryption 2 0 0;", "will follow"},
		{plain, rotation.Encryption, "encryption: {provider: none}", "", "there is no key"},
		{plain, rotation.Etcd, "etcd: {external: {endpoints: ['https://e:2379'], ca: a, certificate: b, key: c}}", "",
			"--ca etcd: etcd is external"},
		{distrust, rotation.Kubernetes, "", "kubernetes 3 2 0;", ""},
		{distrust, rotation.Kubernetes, ahead, "kubernetes 9 7 0;", ""},
		{distrust, rotation.ServiceAccounts, "", "", "never been rotated"},
		{forget, rotation.FrontProxy, "", "front-proxy 2 0 1;", ""},
		{forget, rotation.Etcd, "", "", "never been rotated"},
	} {
		file := []byte(head + c.file)
		for range 2 { // Run the edit twice, to check that the second run changes nothing.
			content, notes, err := c.edit.Apply("cluster.yaml", file, []rotation.Name{c.name}, someKeys())
			got := ""
			says := strings.Join(notes, "\n")
			if err != nil {
				says = err.Error()
			} else if spec, err := v1alpha1.Parse("cluster.yaml", content); err == nil {
				file = content
				for _, name := range rotation.Names() {
					if k := keyInFile(spec, name); k.Generation > 0 {
						got += fmt.Sprintf("%s %d %d %d;", name, k.Generation, k.Distrust, k.Forget)
					}
				}
			}
			if got != c.want || !strings.Contains(says, c.says) || (c.says == "" && says != "") {
				t.Errorf("%s with file %q: got %q, %q; want %q, %q", c.name, c.file, got, says, c.want, c.says)
			}
		}
	}
}
