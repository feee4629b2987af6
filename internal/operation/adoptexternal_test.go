package operation

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/adopt"
)

// externalSnapshot returns a kubeadm cluster with an external etcd, whose CA key no host has, and an external runtime.
func externalSnapshot(t *testing.T, runtime string, stage facts.AdoptionStage) engine.Snapshot {
	file := alltest.ExternalEtcdFile(t) + "deletionProtection: true\nnetwork: {plugin: none}\n" +
		"encryption: {provider: none}\nkubernetesVersion: v1.37.1\n" +
		"runtime: {name: " + runtime + ", crio: {external: true}, docker: {external: true}}\n"
	keys, err := keyring.Generate(alltest.InputFor(t, file, func(string, *facts.Host) {}).Cluster)
	if err != nil {
		t.Fatal(err)
	}

	in := alltest.InputFor(t, file, func(name string, f *facts.Host) {
		k := &f.Kubernetes
		if name != "w1" {
			*k = clustertest.FactsWithKeys(keys).Kubernetes
			k.CAs[pki.Etcd] = facts.CA{Certificate: k.CAs[pki.Etcd].Certificate}
			k.API = true
			k.Formed = true
			k.Manifests = map[string]string{apiServer + ".yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
			k.Settings = map[string]string{facts.EtcdServers: "https://10.0.0.41:2379,https://10.0.0.42:2379"}
		}

		k.Joined = true
		k.Kubelet = true
		k.Adoption = stage
		k.ForeignRuntime = runtime
		k.ForeignMinor = "1.37"
		f.Identity.Cluster = modelClusterID
		f.Identity.ClusterName = "test"
		f.CRIO = facts.CRIO{External: true, Skopeo: true, StorageDriver: "overlay", CgroupDriver: "systemd"}
		f.Docker = facts.Docker{External: true, API: "1.45", OldestAPI: "1.24", CgroupDriver: "systemd"}
	})

	in.External.Found["cp1"].File[0].Holds = 1
	return engine.Snapshot{ID: modelClusterID, Cluster: in.Cluster, Hosts: in.Hosts,
		Details: details{keys: in.Keys, external: in.External}}
}

func adoptionWithRuntimes() adopt.Adoption {
	b := clustertest.WithOptional(clustertest.Everything())
	return adopt.Adoption{Apply: Apply{Components: all.Standard(b)}, Bundle: b}
}

func TestAdoptionLeavesExternalServicesToTheUser(t *testing.T) {
	a := adoptionWithRuntimes()
	for runtime, want := range map[string]string{v1alpha1.CRIO: "CRI-O on ", v1alpha1.Docker: "cri-docker.socket"} {
		var got strings.Builder
		run := func(op engine.Operation, stage facts.AdoptionStage, rounds int) {
			v := externalSnapshot(t, runtime, stage)
			for range rounds {
				r, err := op.Next(v)
				if err := cmp.Or(err, adopt.Refusal(r.Findings), plan.Check(r.Steps, r.Groups)); err != nil {
					t.Fatalf("with %s, the next round of %v is invalid: %v", runtime, op, err)
				}
				fmt.Fprintln(&got, r.Findings)
				for _, s := range r.Steps {
					for _, each := range s.Resources {
						fmt.Fprintln(&got, s.Host, s.Name, each.ID())
					}
				}
				op = r.Then
			}
		}

		run(a.Preview(), facts.AdoptionClaimed, 1)
		run(a.Save(), facts.AdoptionClaimed, 3)
		run(a.TakeOver(), facts.AdoptionClaimed, 5)
		run(a.TakeOver(), facts.AdoptionWaiting, 2)

		for text, wanted := range map[string]bool{want: true, "NO BACKUP": true, "cp2 etcd credentials": true,
			"cp1 adoption changed": true, "backup before": false, "runtime-replaced": false, "drained": false,
			"unit crio.service": false, "unit docker.service": false, "containerd.service": false} {
			if strings.Contains(got.String(), text) != wanted {
				t.Errorf("%s: %q is wanted: %t, in:\n%s", runtime, text, wanted, &got)
			}
		}
	}
}

func TestAdoptionRefusesCredentialsThatEtcdRejects(t *testing.T) {
	v := externalSnapshot(t, v1alpha1.CRIO, facts.AdoptionClaimed)
	servers := v.Details.(details).external.Found["cp1"].File
	for i := range servers {
		servers[i].Unhealthy = "bad certificate"
	}
	r, err := adoptionWithRuntimes().Preview().Next(v)
	err = cmp.Or(err, adopt.Refusal(r.Findings))
	if !strings.Contains(fmt.Sprint(err), "bad certificate") {
		t.Errorf("with unhealthy etcd endpoints, the preview returned %v; want a refusal with \"bad certificate\"", err)
	}
}
