package keyring

import (
	"maps"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func TestKeysAreObservedFromHosts(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	keys := freshKeys(t, c)
	others := freshKeys(t, c)
	all := clustertest.FactsWithKeys(keys)
	worker := workerWith(keys)
	foreign := workerWith(others)
	none := facts.Host{}
	withData := none
	withData.Kubernetes.Etcd.Data = true
	for _, tt := range []struct {
		name  string
		more  string
		hosts map[string]facts.Host
		// The fields known and shared are the expected numbers of CAs and shared key files. The field made is true if
		// the keys must be newly generated.
		known, shared int
		made          bool
		blocks        string // substring of a blocking problem
		warns         string // substring of a non-blocking problem
	}{
		{name: "a new cluster", hosts: map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none, "w1": none},
			known: 3, shared: 4, made: true},
		{name: "a new cluster without encryption", more: "encryption: {provider: none}\n",
			hosts: map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none}, known: 3, shared: 3, made: true},
		{name: "a new cluster with an unreachable host", hosts: map[string]facts.Host{"cp1": none, "cp2": none},
			blocks: "(unreachable control planes: 1)"},
		{name: "all have them", hosts: map[string]facts.Host{"cp1": all, "cp2": all, "cp3": all, "w1": worker},
			known: 3, shared: 4},
		{name: "one has them, as when a first run was interrupted",
			hosts: map[string]facts.Host{"cp1": none, "cp2": all,
				"cp3": none}, known: 3, shared: 4},
		{name: "one has some of them, as when a first run was interrupted",
			hosts: map[string]facts.Host{"cp1": planeWithout(keys, credential.EncryptionConfig), "cp2": none,
				"cp3": none},
			known: 3, shared: 4},
		{name: "one has them, the others are unreachable",
			hosts: map[string]facts.Host{"cp3": formedHost(all)}, known: 3,
			shared: 4},
		{name: "a worker has another CA", hosts: map[string]facts.Host{"cp1": all, "cp2": all, "cp3": all,
			"w1": foreign}, known: 2, shared: 4,
			blocks: "/etc/kubernetes/pki/ca.crt differs between hosts: cp1, cp2, cp3 versus w1"},
		{name: "control planes have different keys of service accounts", hosts: map[string]facts.Host{
			"cp1": all, "cp2": clustertest.FactsWithKeys(map[string][]byte{
				credential.ServiceAccountKey: others[credential.ServiceAccountKey]}), "cp3": all}, known: 3, shared: 3,
			blocks: "/etc/kubernetes/pki/sa.key differs between hosts: cp1, cp3 versus cp2"},
		{name: "missing in a bootstrapped cluster", hosts: map[string]facts.Host{"cp1": formedHost(none), "cp2": none,
			"cp3": none}, blocks: "the cluster already exists"},
		{name: "missing although there is data", hosts: map[string]facts.Host{"cp1": none, "cp2": withData,
			"cp3": none}, blocks: "the cluster already exists"},
		{name: "missing encryption configuration",
			hosts: map[string]facts.Host{"cp1": formedHost(planeWithout(keys, credential.EncryptionConfig)),
				"cp2": none, "cp3": none}, known: 3, shared: 3,
			blocks: "missing on all reachable control planes: /etc/kubernetes/encryption.yaml"},
		{name: "a CA key that no host has",
			hosts: map[string]facts.Host{"cp1": planeWithout(keys, credential.CAKeyPath(pki.Etcd)),
				"cp2": none, "cp3": none}, known: 3, shared: 4,
			blocks: "the private key of the CA etcd/ca is missing"},
		{name: "a CA key that an unreachable host may have",
			hosts:  map[string]facts.Host{"cp1": planeWithout(keys, credential.CAKeyPath(pki.Etcd)), "cp2": none},
			known:  3,
			shared: 4,
			warns:  "the private key of the CA etcd/ca is missing"},
		{name: "a cluster that predates backups",
			hosts: map[string]facts.Host{"cp1": formedHost(planeWithout(keys, credential.BackupKey)),
				"cp2": none,
				"cp3": none}, known: 3, shared: 4},
		{name: "an unreachable control plane may have the backup key",
			hosts: map[string]facts.Host{"cp1": formedHost(planeWithout(keys, credential.BackupKey)),
				"cp2": none},
			known: 3, shared: 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := clustertest.RingCluster(t, tt.more)
			k := New(clustertest.Machines{}.Fetch)
			got, problems := current(k, c, tt.hosts)
			if len(got.Certificates) != tt.known || len(got.Shared) != tt.shared {
				t.Errorf("%d CAs and %d files are known; want %d and %d", len(got.Certificates), len(got.Shared),
					tt.known, tt.shared)
			}
			if made := k.fresh != nil; !tt.made && made && len(tt.blocks) > 0 {
				t.Error("new keys were generated, although the cluster may already have keys")
			}

			for name, certificate := range got.Certificates {
				old := certificate == string(keys[credential.CACertificatePath(name)])
				if old == tt.made {
					t.Errorf("the CA %s is new: %t; want %t", name, !old, tt.made)
				}
			}

			var blocking, warning []string
			for _, p := range problems {
				if p.Blocks() {
					blocking = append(blocking, p.String())
				} else {
					warning = append(warning, p.String())
				}
			}

			for _, w := range []struct {
				want string
				are  []string
			}{{tt.blocks, blocking}, {tt.warns, warning}} {
				if (w.want == "") != (len(w.are) == 0) || (w.want != "" && !strings.Contains(w.are[0], w.want)) {
					t.Errorf("problems are %q; want %q", w.are, w.want)
				}
			}

			again, _ := current(k, c, tt.hosts)
			if !maps.Equal(got.Certificates, again.Certificates) || !maps.Equal(got.Shared, again.Shared) {
				t.Error("a second observation returns different keys")
			}
		})
	}
}

// Generated keys are kept until the hosts have them, and planning again does not generate new keys.
func TestFreshKeysAreThoseThatAreAskedFor(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	k := New(clustertest.Machines{}.Fetch)
	keys, problems := current(k, c, map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}})
	if len(problems) > 0 {
		t.Fatalf("current() of a new cluster found %v; want no findings", problems)
	}

	k.Authorize([]plan.Step{{StepID: plan.StepID{Host: "cp1", Name: "authorities"}, Resources: []resource.Resource{
		credential.SharedFile{Path: credential.EncryptionConfig, Secret: credential.EncryptionConfig,
			Digest: keys.Shared[credential.EncryptionConfig]},
		credential.CA{Name: pki.Etcd, Certificate: keys.Certificates[pki.Etcd], Key: true},
	}}})
	content, err := k.Secret(t.Context(), "cp1", credential.SharedFile{Path: credential.EncryptionConfig}.ID(),
		credential.EncryptionConfig)
	if err != nil || resource.DigestOf(content) != keys.Shared[credential.EncryptionConfig] {
		t.Errorf("the content does not match the digest: %v", err)
	}

	key, err := k.Secret(t.Context(), "cp1", credential.CA{Name: pki.Etcd}.ID(), pki.Etcd+".key")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pki.ParseCA([]byte(keys.Certificates[pki.Etcd]), key); err != nil {
		t.Error(err)
	}

	// Now the first control plane has the keys, and the second needs them.
	has := clustertest.FactsWithKeys(k.fresh)
	if again, problems := current(k, c, map[string]facts.Host{"cp1": has, "cp2": {}, "cp3": {}}); len(problems) > 0 ||
		!maps.Equal(again.Shared, keys.Shared) || !maps.Equal(again.Certificates, keys.Certificates) {
		t.Errorf("the keys changed once a host had them: %v", problems)
	}
}

// A restored cluster takes from the backup the keys that no host has. Keys on hosts take precedence.
func TestKeysOfABackup(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	keys := freshKeys(t, c)
	worker := workerWith(keys)
	k := New(clustertest.Machines{}.Fetch)
	k.backupFiles = keys
	got, problems := current(k, c, map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}, "w1": formedHost(worker)})
	if len(got.Certificates) != 3 || len(got.Shared) != 4 || len(problems) > 0 || k.fresh != nil {
		t.Fatalf("%d CAs and %d files are known, new keys generated: %t; %v", len(got.Certificates), len(got.Shared),
			k.fresh != nil, problems)
	}

	for _, path := range []string{credential.CAKeyPath(pki.Kubernetes), credential.CAKeyPath(pki.Etcd),
		credential.ServiceAccountKey,
		credential.EncryptionConfig, credential.BackupKey} {
		if content, err := k.content(t.Context(), path); err != nil || string(content) != string(keys[path]) {
			t.Errorf("%s differs from the backup: %v", path, err)
		}
	}
}

func current(k *Keyring, c *cluster.Cluster, hosts map[string]facts.Host) (Keys, []plan.Finding) {
	keys := k.Current(c, hosts)
	return keys, keys.Findings
}
