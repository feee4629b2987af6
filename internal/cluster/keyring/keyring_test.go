package keyring

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/files"
)

func formedHost(f facts.Host) facts.Host {
	f.Kubernetes.Formed = true
	return f
}

func TestSee(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	keys, others := alltest.FreshKeys(t, c), alltest.FreshKeys(t, c)
	all := clustertest.FactsWithKeys(keys)
	worker := clustertest.FactsWithKeys(map[string][]byte{credential.CACertificatePath(pki.Kubernetes): keys[credential.CACertificatePath(pki.Kubernetes)]})
	foreign := clustertest.FactsWithKeys(
		map[string][]byte{credential.CACertificatePath(pki.Kubernetes): others[credential.CACertificatePath(pki.Kubernetes)]})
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
			hosts: map[string]facts.Host{"cp1": clustertest.FactsWithKeys(clustertest.Without(keys, credential.EncryptionConfig)), "cp2": none,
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
			hosts: map[string]facts.Host{"cp1": formedHost(clustertest.FactsWithKeys(clustertest.Without(keys, credential.EncryptionConfig))),
				"cp2": none, "cp3": none}, known: 3, shared: 3,
			blocks: "missing on all reachable control planes: /etc/kubernetes/encryption.yaml"},
		{name: "a CA key that no host has",
			hosts: map[string]facts.Host{"cp1": clustertest.FactsWithKeys(clustertest.Without(keys, credential.CAKeyPath(pki.Etcd))),
				"cp2": none, "cp3": none}, known: 3, shared: 4,
			blocks: "the private key of the CA etcd/ca is missing"},
		{name: "a CA key that an unreachable host may have",
			hosts: map[string]facts.Host{"cp1": clustertest.FactsWithKeys(clustertest.Without(keys, credential.CAKeyPath(pki.Etcd))), "cp2": none}, known: 3,
			shared: 4,
			warns:  "the private key of the CA etcd/ca is missing"},
		{name: "a cluster that predates backups",
			hosts: map[string]facts.Host{"cp1": formedHost(clustertest.FactsWithKeys(clustertest.Without(keys, credential.BackupKey))),
				"cp2": none,
				"cp3": none}, known: 3, shared: 4},
		{name: "an unreachable control plane may have the backup key",
			hosts: map[string]facts.Host{"cp1": formedHost(clustertest.FactsWithKeys(clustertest.Without(keys, credential.BackupKey))),
				"cp2": none},
			known: 3, shared: 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := clustertest.RingCluster(t, tt.more)
			k := New(clustertest.Machines{}.Fetch)
			got, problems := k.observe(c, tt.hosts)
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
				if p.Blocks {
					blocking = append(blocking, p.String())
				} else {
					warning = append(warning, p.String())
				}
			}
			for _, w := range []struct {
				want string
				are  []string
			}{{tt.blocks, blocking}, {tt.warns, warning}} {
				if (w.want == "") != (len(w.are) == 0) || w.want != "" && !strings.Contains(w.are[0], w.want) {
					t.Errorf("problems are %q; want %q", w.are, w.want)
				}
			}
			again, _ := k.observe(c, tt.hosts)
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
	keys, problems := k.observe(c, map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}})
	if len(problems) > 0 {
		t.Fatal(problems)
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
	if again, problems := k.observe(c, map[string]facts.Host{"cp1": has, "cp2": {}, "cp3": {}}); len(problems) > 0 ||
		!maps.Equal(again.Shared, keys.Shared) || !maps.Equal(again.Certificates, keys.Certificates) {
		t.Errorf("the keys changed once a host had them: %v", problems)
	}
}

// ring returns the keyring of a running cluster, set up so that hosts may request the certificates and secrets in their
// planned steps.
func ring(t *testing.T, at clustertest.Machines, fetch func(context.Context, string) (map[string][]byte, error)) *Keyring {
	t.Helper()
	c := clustertest.RingCluster(t, "")
	hosts := map[string]facts.Host{"w1": {}}
	for name, held := range at {
		hosts[name] = clustertest.FactsWithKeys(held)
	}
	k := New(fetch)
	keys, problems := k.observe(c, hosts)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	server := credential.Certificate{Path: credential.PKIDir + "/apiserver", Request: pki.Request{CA: pki.Kubernetes,
		CommonName: "kube-apiserver", DNSNames: []string{"kubernetes"}, Server: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}}
	strange := server
	strange.Path, strange.Request.CA = credential.PKIDir+"/strange", "strange"
	shared := func(path string) credential.SharedFile {
		return credential.SharedFile{Path: path, Secret: path, Digest: keys.Shared[path]}
	}
	k.Authorize([]plan.Step{
		{StepID: plan.StepID{Host: "cp1", Name: "authorities"}, Resources: []resource.Resource{
			credential.CA{Name: pki.Kubernetes, Certificate: keys.Certificates[pki.Kubernetes], Key: true},
			shared(credential.ServiceAccountKey)}},
		{StepID: plan.StepID{Host: "cp1", Name: "control plane"}, Resources: []resource.Resource{server, strange,
			files.NewFile("/etc/x", "x")}},
		// A bug in a component must not leak keys to workers.
		{StepID: plan.StepID{Host: "w1", Name: "authorities"}, Resources: []resource.Resource{
			credential.CA{Name: pki.Kubernetes, Certificate: keys.Certificates[pki.Kubernetes], Key: true},
			shared(credential.ServiceAccountKey), bootstrap(), leaf("w1")}},
		{StepID: plan.StepID{Host: "w2", Name: "kubelet"}, Resources: []resource.Resource{bootstrap()}},
	})
	return k
}

func bootstrap() credential.KubeletBootstrap { return credential.KubeletBootstrap{} }

func leaf(name string) credential.Certificate {
	return credential.Certificate{Path: credential.PKIDir + "/" + name, Request: pki.Request{CA: pki.Kubernetes,
		CommonName: name, Client: true, Algorithm: pki.ECDSAP256, Validity: time.Hour}}
}

func request(t *testing.T) []byte {
	t.Helper()
	key, err := pki.NewKey(pki.ECDSAP256)
	if err != nil {
		t.Fatal(err)
	}
	r, err := pki.NewRequest(key)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSign(t *testing.T) {
	keys := alltest.FreshKeys(t, clustertest.RingCluster(t, ""))
	at := clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}
	k := ring(t, at, at.Fetch)
	certificate, err := k.Sign(t.Context(), "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
		request(t))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(certificate)
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(keys[credential.CACertificatePath(pki.Kubernetes)])
	if _, err := parsed.Verify(x509.VerifyOptions{Roots: pool, DNSName: "kubernetes"}); err != nil ||
		parsed.Subject.CommonName != "kube-apiserver" {
		t.Errorf("%s: %v", parsed.Subject, err)
	}
	for _, tt := range []struct {
		name, host string
		of         resource.ID
		want       string
	}{
		{"another host's", "cp2", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
			"cp2 is not authorized to request a signature for certificate /etc/kubernetes/pki/apiserver"},
		{"an unplanned certificate", "cp1", credential.Certificate{Path: credential.PKIDir + "/admin"}.ID(),
			"is not authorized to request a signature"},
		{"not a certificate", "cp1", resource.ID{Kind: "file", Name: "/etc/x"},
			"is not authorized to request a signature"},
		{"a resource that uses a secret", "cp1", credential.CA{Name: pki.Kubernetes}.ID(),
			"is not authorized to request a signature"},
		{"an unknown host", "nobody", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
			"is not authorized to request a signature"},
		{"an unknown CA", "cp1", credential.Certificate{Path: credential.PKIDir + "/strange"}.ID(),
			"unknown CA strange"},
	} {
		if got, err := k.Sign(t.Context(), tt.host, tt.of, request(t)); err == nil || got != nil ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v; want %s", tt.name, err, tt.want)
		}
	}
	if _, err := k.Sign(t.Context(), "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
		[]byte("x")); err == nil {
		t.Error("a malformed request is signed")
	}
	// Workers get certificates, but no signing keys.
	if _, err := k.Sign(t.Context(), "w1", leaf("w1").ID(), request(t)); err != nil {
		t.Error(err)
	}
}

func TestSecret(t *testing.T) {
	keys := alltest.FreshKeys(t, clustertest.RingCluster(t, ""))
	at := clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}
	k := ring(t, at, at.Fetch)
	account, authority := credential.SharedFile{Path: credential.ServiceAccountKey}.ID(),
		credential.CA{Name: pki.Kubernetes}.ID()
	for _, tt := range []struct {
		name, host string
		of         resource.ID
		secret     string
		content    []byte
		want       string
	}{
		{"a shared file", "cp1", account, credential.ServiceAccountKey, keys[credential.ServiceAccountKey], ""},
		{"a key of a CA", "cp1", authority, "ca.key", keys[credential.CAKeyPath(pki.Kubernetes)], ""},
		{"another name", "cp1", account, credential.EncryptionConfig, nil, "is not authorized"},
		{"a name that is a path", "cp1", account, "/etc/shadow", nil, "is not authorized"},
		{"an unplanned resource", "cp2", account, credential.ServiceAccountKey, nil, "is not authorized"},
		{"a certificate resource", "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(), "ca.key",
			nil,
			"is not authorized"},
		{"the token, which only workers use", "cp1", bootstrap().ID(), credential.BootstrapTokenSecret, nil,
			"is not authorized"},
		{"a shared file for a worker", "w1", account, credential.ServiceAccountKey, nil,
			"w1 is not a control plane; only control planes receive keys"},
		{"a key for a worker", "w1", authority, "ca.key", nil,
			"w1 is not a control plane; only control planes receive keys"},
	} {
		content, err := k.Secret(t.Context(), tt.host, tt.of, tt.secret)
		switch {
		case tt.want == "" && (err != nil || !slices.Equal(content, tt.content)):
			t.Errorf("%s: %d bytes, %v", tt.name, len(content), err)
		case tt.want != "" && (err == nil || content != nil || !strings.Contains(err.Error(), tt.want)):
			t.Errorf("%s: %v; want %s", tt.name, err, tt.want)
		}
	}
	one, err := k.Secret(t.Context(), "w1", bootstrap().ID(), credential.BootstrapTokenSecret)
	if err != nil {
		t.Fatal(err)
	}
	other, err := k.Secret(t.Context(), "w2", bootstrap().ID(), credential.BootstrapTokenSecret)
	if id, secret, _ := strings.Cut(string(one), "."); err != nil || !slices.Equal(one, other) || len(id) != 6 ||
		len(secret) != 16 {
		t.Errorf("the tokens of two workers have %d and %d bytes, equal: %t, %v", len(one), len(other),
			slices.Equal(one, other), err)
	}
}

// A shared file is fetched once, from the first control plane that still has it unchanged.
func TestFetching(t *testing.T) {
	keys, others := alltest.FreshKeys(t, clustertest.RingCluster(t, "")), alltest.FreshKeys(t, clustertest.RingCluster(t, ""))
	account := credential.SharedFile{Path: credential.ServiceAccountKey}.ID()
	changed := maps.Clone(keys)
	changed[credential.ServiceAccountKey] = others[credential.ServiceAccountKey]
	for _, tt := range []struct {
		name  string
		now   clustertest.Machines
		asked []string
		want  string
	}{
		{"all have it", clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}, []string{"cp1"}, ""},
		{"the first is gone", clustertest.Machines{"cp2": keys, "cp3": keys}, []string{"cp1", "cp2"}, ""},
		{"the first no longer has it", clustertest.Machines{"cp1": clustertest.Without(keys, credential.ServiceAccountKey), "cp2": keys,
			"cp3": keys}, []string{"cp1", "cp2"}, ""},
		{"it changed on the first two", clustertest.Machines{"cp1": changed, "cp2": changed, "cp3": keys},
			[]string{"cp1", "cp2", "cp3"}, ""},
		{"no host has it any more", clustertest.Machines{"cp2": changed, "cp3": clustertest.Without(keys, credential.ServiceAccountKey)},
			[]string{"cp1", "cp2", "cp3"},
			"no control plane could provide /etc/kubernetes/pki/sa.key: cp1 is gone\n" +
				"/etc/kubernetes/pki/sa.key changed on cp2 during the run\ncp3 no longer has " +
				"/etc/kubernetes/pki/sa.key"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var asked []string
			k := ring(t, clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys},
				func(ctx context.Context, host string) (map[string][]byte, error) {
					asked = append(asked, host)
					return tt.now.Fetch(ctx, host)
				})
			content, err := k.Secret(t.Context(), "cp1", account, credential.ServiceAccountKey)
			if !slices.Equal(asked, tt.asked) {
				t.Errorf("fetched from %q; want %q", asked, tt.asked)
			}
			if tt.want != "" {
				if err == nil || err.Error() != tt.want {
					t.Errorf("%v; want %s", err, tt.want)
				}
				return
			}
			if err != nil || !slices.Equal(content, keys[credential.ServiceAccountKey]) {
				t.Fatalf("%d bytes, %v", len(content), err)
			}
			asked = nil
			if _, err := k.Secret(t.Context(), "cp1", account, credential.ServiceAccountKey); err != nil ||
				len(asked) > 0 {
				t.Errorf("the second request fetched from %q, %v", asked, err)
			}
		})
	}
}

// A restored cluster takes from the backup the keys that no host has. Keys on hosts take precedence.
func TestKeysOfABackup(t *testing.T) {
	c := clustertest.RingCluster(t, "")
	keys := alltest.FreshKeys(t, c)
	worker := clustertest.FactsWithKeys(map[string][]byte{credential.CACertificatePath(pki.Kubernetes): keys[credential.CACertificatePath(pki.Kubernetes)]})
	k := New(clustertest.Machines{}.Fetch)
	k.backupFiles = keys
	got, problems := k.observe(c, map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}, "w1": formedHost(worker)})
	if len(got.Certificates) != 3 || len(got.Shared) != 4 || len(problems) > 0 || k.fresh != nil {
		t.Fatalf("%d CAs and %d files are known, new keys generated: %t; %v", len(got.Certificates), len(got.Shared),
			k.fresh != nil, problems)
	}
	for _, path := range []string{credential.CAKeyPath(pki.Kubernetes), credential.CAKeyPath(pki.Etcd), credential.ServiceAccountKey,
		credential.EncryptionConfig, credential.BackupKey} {
		if content, err := k.content(t.Context(), path); err != nil || string(content) != string(keys[path]) {
			t.Errorf("%s differs from the backup: %v", path, err)
		}
	}
}
