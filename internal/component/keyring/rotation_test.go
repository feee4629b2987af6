package keyring_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// keyCluster is a cluster of in-memory machines that hold keys and certificates but run no services.
type keyCluster struct {
	*testing.T
	cluster  *cluster.Cluster
	envs     map[string]*resource.Env
	off      []string
	formed   bool
	findings string // findings of the most recent plan
	// These hooks may be nil. beforeApply also sees the resources that the machines skip.
	beforeApply func(host string, r resource.Resource)
	afterChange func()
}

func newKeyCluster(t *testing.T, more string) *keyCluster {
	k := &keyCluster{T: t, envs: map[string]*resource.Env{}}
	k.wants(more)
	for _, h := range k.cluster.Hosts {
		k.envs[h.Name] = hosttest.New(h.Name, &hosttest.Contents{}).Env(nil)
	}
	k.settle(nil)
	k.formed = true
	return k
}

func (k *keyCluster) wants(more string) {
	k.cluster = clustertest.RingCluster(k.T, more)
	for i, h := range k.cluster.Hosts {
		k.cluster.Hosts[i].InternalAddresses = []string{h.Address}
	}
}

func (k *keyCluster) must(err error) {
	k.Helper()
	if err != nil {
		k.Fatal(err)
	}
}

func (k *keyCluster) read(host, path string) []byte {
	content, err := resource.ReadIfExists(k.envs[host], path)
	k.must(err)
	return content
}

func (k *keyCluster) state() rotation.State {
	record, err := rotation.Parse(k.read("cp1", rotation.RecordPath))
	k.must(err)
	return record.State
}

// look returns the facts and shared files as the agents would report them.
func (k *keyCluster) look() (map[string]facts.Host, clustertest.Machines) {
	hosts := map[string]facts.Host{}
	held := clustertest.Machines{}
	for _, h := range k.cluster.Hosts {
		if slices.Contains(k.off, h.Name) {
			continue
		}
		has := map[string][]byte{}
		for _, path := range backups.Files() {
			has[path] = k.read(h.Name, path)
		}

		record, err := rotation.Parse(has[rotation.RecordPath])
		k.must(err)
		f := clustertest.Debian(h)
		f.Kubernetes = clustertest.FactsWithKeys(has).Kubernetes
		f.Kubernetes.Keys = record.State
		if provider, resources, err := pki.Encryption(has[rotation.EncryptionConfig]); err == nil {
			f.Kubernetes.Settings = map[string]string{facts.EncryptionProvider: provider,
				facts.EncryptedResources: strings.Join(resources, ",")}
		}

		if k.formed && slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			f.Kubernetes.Formed = true
			f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "api:v1.37.1"}
		}
		hosts[h.Name] = f
		held[h.Name] = has
	}
	return hosts, held
}

// round plans and runs once, as a new process would, taking the steps in any order that their dependencies allow. With
// a random source, the order is random and the process may be killed partway. It reports whether anything changed.
func (k *keyCluster) round(chance *rand.Rand) (changed bool) {
	hosts, held := k.look()
	ring := keyring.New(held.Fetch)
	keys := ring.Current(k.cluster, hosts)
	if k.formed {
		noReports := func(map[string][]resource.Report, time.Duration) map[string]resource.Found { return nil }
		keys = ring.Rotate(k.cluster, hosts, nil, keys, noReports)
		keys.Urgent = false // keys are distrusted only to skip the reports; the steps keep their ordinary order
	}
	k.findings = fmt.Sprint(keys.Findings)
	if clustertest.Blocking(keys.Findings) != nil {
		return false
	}

	steps, _ := all.Standard(clustertest.Everything())(all.Input{Cluster: k.cluster, Hosts: hosts, Keys: keys})
	steps = all.AddPlaceholders(steps, hosts)
	k.must(plan.Check(steps, all.Groups(k.cluster)))
	ring.Authorize(steps)
	done := map[plan.StepID]bool{}
	for range steps {
		if chance != nil {
			chance.Shuffle(len(steps), reflect.Swapper(steps))
		}

		s := steps[slices.IndexFunc(steps, func(s plan.Step) bool {
			return !done[s.StepID] && !slices.ContainsFunc(s.Requires, func(c plan.Prerequisite) bool {
				met := slices.DeleteFunc(slices.Clone(c.Of), func(id plan.StepID) bool { return !done[id] })
				return len(met) < c.Needed()
			})
		})]
		done[s.StepID] = true
		for _, each := range s.Resources {
			if k.beforeApply != nil {
				k.beforeApply(s.Host, each)
			}
			if !k.apply(ring, s.Host, each) {
				continue
			}
			changed = true
			if k.afterChange != nil {
				k.afterChange()
			}
			if chance != nil {
				k.checkCompatible()
				if chance.IntN(6) == 0 {
					return true
				}
			}
		}
	}
	return changed
}

// apply applies a resource if it is a key or a certificate, and reports whether that changed it.
func (k *keyCluster) apply(ring *keyring.Keyring, host string, r resource.Resource) bool {
	switch typed := r.(type) {
	case credential.KeyRecord:
		typed.TokenReload = 0 // this cluster has no Pods
		r = typed
	case resource.Certified, credential.CA, credential.SharedFile, credential.NoCAKey:
	default:
		return false
	}

	env := k.envs[host]
	env.Sign = func(ctx context.Context, of resource.ID, request []byte) ([]byte, error) {
		return ring.Sign(ctx, host, of, request)
	}
	env.Secret = func(ctx context.Context, of resource.ID, name string) ([]byte, error) {
		return ring.Secret(ctx, host, of, name)
	}
	before, err := r.Observe(k.Context(), env)
	k.must(errors.Join(err, resource.Ensure(k.Context(), env, r)))
	return len(r.Diff(before)) > 0
}

func (k *keyCluster) settle(chance *rand.Rand) {
	for rounds := 0; k.round(chance); rounds++ {
		if rounds > 200 {
			k.Fatal("the rotation does not finish: ", k.findings)
		}
	}
}

// accepts verifies a leaf certificate and its chain as Go's TLS does.
func accepts(cas, leaf []byte) bool {
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	block, chain := pem.Decode(leaf)
	o.Roots.AppendCertsFromPEM(cas)
	o.Intermediates.AppendCertsFromPEM(chain)
	c, err := x509.ParseCertificate(block.Bytes)
	if err == nil {
		_, err = c.Verify(o)
	}
	return err == nil
}

// leaves returns the path of one leaf certificate for each CA.
func leaves() map[rotation.Name]string {
	const dir = credential.PKIDir
	return map[rotation.Name]string{rotation.Kubernetes: dir + "/apiserver.crt",
		rotation.Etcd: dir + "/apiserver-etcd-client.crt", rotation.FrontProxy: dir + "/front-proxy-client.crt"}
}

// checkCompatible checks that every host accepts what any control plane presents, signs or encrypts.
func (k *keyCluster) checkCompatible() {
	for _, by := range []string{"cp1", "cp2", "cp3"} {
		public, err := pki.PublicKeyOf(k.read(by, rotation.ServiceAccountKey))
		k.must(err)
		writes := regexp.MustCompile(`secret: .*`).Find(k.read(by, rotation.EncryptionConfig))
		for host := range k.envs {
			for name, leaf := range leaves() {
				if cas := k.read(host, name.Path()); cas != nil && !accepts(cas, k.read(by, leaf)) {
					k.Fatalf("%s refuses %s of %s at %v", host, leaf, by, k.state().Key(name).Stage)
				}
			}
			for path, needed := range map[string][]byte{rotation.ServiceAccountPublic: public,
				rotation.EncryptionConfig: writes} {
				if has := k.read(host, path); has != nil && !bytes.Contains(has, needed) {
					k.Fatalf("%s of %s lacks the key of %s", path, host, by)
				}
			}
		}
	}
}

func allOf(generation int) string {
	const keys = "certificates: {serviceAccounts: N, authorities: {kubernetes: N, etcd: N, frontProxy: N}}"
	return strings.ReplaceAll(keys, "N", fmt.Sprintf("{generation: %d, distrust: %d}", generation, generation-1)) +
		fmt.Sprintf("\nencryption: {generation: %d}\n", generation)
}

func TestRotationsKilledAnywhere(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	for seed := range uint64(2) {
		k := newKeyCluster(t, "")
		chance := rand.New(rand.NewPCG(seed, 0))
		k.off = []string{"w2"} // w2 is offline during two key rotations
		for _, generation := range []int{2, 3} {
			_, before := k.look()
			shown := map[rotation.Name][]byte{}
			for name, leaf := range leaves() {
				shown[name] = k.read("cp1", leaf)
			}

			k.wants(allOf(generation))
			k.settle(chance)
			for name, leaf := range shown {
				if accepts(k.read("cp2", name.Path()), leaf) {
					t.Errorf("seed %d: the old certificate from %s is still accepted: %s", seed, name, k.findings)
				}
			}

			record, err := rotation.Parse(k.read("cp3", rotation.RecordPath))
			k.must(err)
			for name, s := range record.Secrets {
				if s.Old != "" || s.New == string(before["cp1"][name.KeyPath()]) || len(record.Secrets) != 5 {
					t.Errorf("seed %d: the old key of %s is kept", seed, name)
				}
			}
		}

		k.off = nil
		k.settle(chance)
		if path := rotation.Kubernetes.Path(); !bytes.Equal(k.read("w2", path), k.read("cp1", path)) {
			t.Errorf("seed %d: the worker that was down still has the old CA", seed)
		}
	}
}

func TestHowFarRotationsGo(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	const second = "certificates: {authorities: {kubernetes: {generation: 2}}}"
	for _, c := range []struct {
		name, before, after, off string
		key                      rotation.Name
		ends, says               string
	}{
		{"a new cluster begins at its generation", allOf(4), allOf(4), "", rotation.Etcd, "4 done", "[]"},
		{"an old file", allOf(4), "encryption: {provider: none}", "", rotation.Encryption, "4 done",
			"never rolled back"},
		{"a control plane is off", "", allOf(2), "cp3", rotation.Etcd, "1 done", "unreachable hosts: cp3"},
		{"a worker is off", "", second, "w1", rotation.Kubernetes, "2 issued", "unreachable hosts: w1"},
		{"holders are unknown", "", second, "", rotation.Kubernetes, "2 issued",
			"could not report users of the old key"},
		{"a kubelet CA", "", "certificates: {authorities: {kubelet: {generation: 1}}}", "", rotation.Kubelet, "1 done",
			"[]"},
		{"aesgcm", "", "encryption: {provider: aesgcm}", "", rotation.Encryption, "1 done", "will not be changed"},
		{"encryption is enabled", "encryption: {provider: none}", "", "", rotation.Encryption, "1 done secrets", "[]"},
		{"more resources", "", "encryption: {resources: ['*.']}", "", rotation.Encryption, "1 done *.", "[]"},
		{"fewer", "", "encryption: {resources: [pods]}", "", rotation.Encryption, "1 done", "stored unencrypted"},
		{"none", "", "encryption: {provider: none}", "", rotation.Encryption, "1 done", "stored unencrypted"},
		{"none, confirmed", "", "encryption: {provider: none, generation: 2}", "", rotation.Encryption, "2 done", "[]"},
		{"another order", "encryption: {resources: [secrets, pods]}", "encryption: {resources: [pods, secrets]}", "",
			rotation.Encryption, "1 done", "[]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := newKeyCluster(t, c.before)
			k.wants(c.after)
			k.off = []string{c.off}
			k.settle(nil)
			key := k.state().Key(c.key)
			ends := strings.TrimSpace(fmt.Sprint(key.Generation, " ", key.Stage, " ", strings.Join(key.Resources, ",")))
			if ends != c.ends || !strings.Contains(k.findings, c.says) {
				t.Errorf("the rotation stops at %q with findings %s", ends, k.findings)
			}
		})
	}
}

// A manually added encryption key must be kept, because it may be the only key that can decrypt some objects.
func TestEncryptionByHandSurvivesTheRecord(t *testing.T) {
	k := newKeyCluster(t, "")
	k.wants("encryption: {generation: 2}")
	k.settle(nil)
	const byHand = "resources: [{resources: [secrets], providers: [{kms: {name: vault}}]}]"
	for _, host := range []string{"cp1", "cp2", "cp3"} {
		k.must(k.envs[host].Files.Write(rotation.EncryptionConfig, resource.Attributes{Mode: 0o600},
			strings.NewReader(byHand)))
	}

	for file, says := range map[string]string{"{generation: 2}": "[]", "{generation: 2, provider: none}": "[]",
		"{generation: 3}": "edited manually"} {
		k.wants("encryption: " + file)
		hosts, held := k.look()
		encrypts := keyring.New(held.Fetch).Current(k.cluster, hosts).Encrypts
		if k.round(nil) || !strings.Contains(k.findings, says) || !encrypts {
			t.Errorf("%s changes the file, or has the wrong findings: %s", file, k.findings)
		}
	}

	same, held := k.look()
	for _, onto := range []map[string]facts.Host{same, {"cp1": {}, "cp2": {}, "cp3": {}}} {
		ring := keyring.New(held.Fetch)
		_, err := ring.UseBackup(t.Context(), k.cluster, onto, held["cp1"], nil)
		k.must(err)
		keys := ring.Current(k.cluster, onto)
		if keys.Shared[rotation.EncryptionConfig] != resource.DigestOf([]byte(byHand)) || len(keys.Findings) > 0 {
			t.Errorf("a restore onto %d hosts loses the file, or has findings: %v", len(onto), keys.Findings)
		}
	}
}

func TestKeysMoveWithTheRole(t *testing.T) {
	k := newKeyCluster(t, "certificates: {authorities: {kubelet: {generation: 1}}}")
	was := &k.cluster.Hosts[2]
	becomes := &k.cluster.Hosts[3]
	was.Roles, becomes.Roles = becomes.Roles, was.Roles
	k.settle(nil)
	for _, name := range []rotation.Name{rotation.Kubernetes, rotation.Etcd, rotation.Kubelet} {
		if k.read(was.Name, name.KeyPath()) != nil || k.read(becomes.Name, name.KeyPath()) == nil {
			t.Errorf("%s did not move: %s", name.KeyPath(), k.findings)
		}
	}
}
