package keyring

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/inventory"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Keyring holds the keys that control planes share, in memory only. It fetches existing keys on demand and generates
// those of a new cluster. Hosts request certificates and secrets from it, and receive only those that their planned
// resources entitle them to.
type Keyring struct {
	// fetch reads the shared files of a control plane, by path.
	fetch func(ctx context.Context, host string) (map[string][]byte, error)

	record *recordKeeper

	mu             sync.Mutex
	state          rotation.State
	fresh          map[string][]byte // generated key files of a new cluster, by path
	token          string            // bootstrap token for kubelets; generated once
	backupFiles    map[string][]byte // files of the backup being restored, by path
	backupFileKey  []byte            // key that decrypts the backup being restored
	files          map[string][]byte // cached file contents, by path
	at             map[string][]string
	digests        map[string]string // digests of shared files, by path
	caCertificates map[string]string // CA certificates, by name
	planes         map[string]bool   // the set of control planes
	wanted         map[string]map[resource.ID]resource.Resource
}

// Keys holds the non-secret information about a cluster's keys that components may use.
type Keys struct {
	// Certificates holds the CA certificates in PEM format, by name.
	Certificates map[string]string
	// Shared holds the digests of the files that control planes share, by path.
	Shared map[string]string
	// Encrypts is true if the API servers currently have a configuration for encryption at rest.
	Encrypts bool
	// State is the key rotation state, and Moves lists the rotation stage changes in this plan. Urgent is true while a
	// compromised key is being replaced.
	State  rotation.State
	Moves  []rotation.Move
	Urgent bool
	// Compromised is like Urgent, but is also true if this plan only begins to replace the key.
	Compromised bool
	// Findings reports missing or conflicting keys, and the progress of rotations.
	Findings []plan.Finding
}

// ReplacesExpiredCA reports whether the next rotation replaces an expired CA.
func (k Keys) ReplacesExpiredCA() bool { return len(k.Moves) > 0 && k.Moves[0].Expired }

func New(fetch func(ctx context.Context, host string) (map[string][]byte, error)) *Keyring {
	return &Keyring{fetch: fetch, record: &recordKeeper{fetch: fetch}, files: map[string][]byte{}}
}

// Current returns the keys that the hosts have.
func (k *Keyring) Current(c *cluster.Cluster, hosts map[string]facts.Host) Keys {
	keys, findings := k.observe(c, hosts)
	keys.Findings = findings
	return keys
}

// observe determines which keys the hosts have. For a new cluster it generates keys in memory, so a plan that is not
// applied leaves no keys behind.
func (k *Keyring) observe(c *cluster.Cluster, hosts map[string]facts.Host) (Keys, []plan.Finding) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at, k.digests, k.planes = map[string][]string{}, map[string]string{}, map[string]bool{}
	keys := Keys{Certificates: map[string]string{}, Shared: map[string]string{}}
	defer func() { k.caCertificates = maps.Clone(keys.Certificates) }()
	var problems []plan.Finding
	exists, unreachable := false, 0 // whether a cluster exists; number of unreachable control planes
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k.planes[h.Name] = true
		if _, answered := hosts[h.Name]; !answered {
			unreachable++
		}
	}
	for _, f := range hosts {
		exists = exists || f.Kubernetes.Formed || f.Kubernetes.Etcd.Data && !inventory.EtcdBelongsToUser(c, f)
	}
	if k.state = k.record.observe(c,
		hosts); k.state.Serial == 0 && !exists && unreachable == 0 && k.backupFiles == nil {
		problems = k.firstRecord(c)
	}
	keys.State, keys.Encrypts = k.state, encrypts(c, hosts, k.state, k.backupFiles)
	problems = append(problems, k.fillFromRecord(hosts, keys)...)
	byContent := func(path string, found func(f facts.Host) string) (string, bool) {
		all := map[string][]string{}
		for _, name := range slices.Sorted(maps.Keys(hosts)) {
			if content := found(hosts[name]); content != "" {
				all[content] = append(all[content], name)
			}
		}
		if len(all) > 1 {
			var sides []string
			for _, content := range slices.SortedFunc(maps.Keys(all),
				func(a, b string) int { return cmp.Compare(all[a][0], all[b][0]) }) {
				sides = append(sides, strings.Join(all[content], ", "))
			}
			problems = append(problems,
				plan.Finding{Blocks: true,
					Message: fmt.Sprintf("%s differs between hosts: %s", path,
						strings.Join(sides, " versus ")),
					Remedy: "Find out which version belongs to the cluster. Move the other one away, together with " +
						"everything that it signed, or reset the hosts that have it"})
			return "", false
		}
		for content := range all {
			return content, true
		}
		return "", true
	}
	var lacking []string
	for _, name := range pki.CAs() {
		if keys.Certificates[name] != "" {
			continue
		}
		content, agree := byContent(credential.CACertificatePath(name),
			func(f facts.Host) string { return f.Kubernetes.CAs[name].Certificate })
		if !agree {
			continue
		}
		trusted := inventory.CoreHostHasCA(c, hosts, name)
		if content == "" || !trusted && (k.backupFiles[credential.CAKeyPath(name)] != nil || k.fresh[credential.CAKeyPath(name)] != nil) {
			lacking = append(lacking, credential.CACertificatePath(name))
			continue
		}
		keys.Certificates[name] = content
		for _, h := range slices.Sorted(maps.Keys(k.planes)) {
			if hosts[h].Kubernetes.CAs[name].Key {
				k.at[credential.CAKeyPath(name)] = append(k.at[credential.CAKeyPath(name)], h)
			}
		}
		if len(k.at[credential.CAKeyPath(name)]) == 0 && k.fresh[credential.CAKeyPath(name)] == nil && k.backupFiles[credential.CAKeyPath(name)] == nil {
			problems = append(problems, plan.Finding{Blocks: unreachable == 0 || !trusted,
				Message: fmt.Sprintf("the private key of the CA %s is missing on all reachable control planes", name),
				Remedy: "Bring the unreachable control planes back, or restore " + credential.CAKeyPath(name) +
					" from your own copy"})
		}
	}
	needsBackupKey := false
	for _, path := range credential.SharedFiles() {
		if keys.Shared[path] != "" || path == credential.EncryptionConfig && !keys.Encrypts {
			continue
		}
		digest, agree := byContent(path, func(f facts.Host) string { return f.Kubernetes.Shared[path] })
		if !agree {
			continue
		}
		if digest == "" && path == credential.BackupKey && k.backupFiles[path] == nil && (exists || unreachable > 0) {
			needsBackupKey = true // the cluster may predate the backup feature
			continue
		}
		if digest == "" {
			lacking = append(lacking, path)
			continue
		}
		keys.Shared[path], k.digests[path] = digest, digest
		for _, h := range slices.Sorted(maps.Keys(k.planes)) {
			if hosts[h].Kubernetes.Shared[path] == digest {
				k.at[path] = append(k.at[path], h)
			}
		}
	}
	lacking = k.fillFromBackup(lacking, keys)
	switch {
	// generate the backup key only if no unreachable host could have one
	case len(lacking) == 0 && needsBackupKey && unreachable == 0:
		digest, err := k.makeBackupKey()
		if err != nil {
			return keys, append(problems, plan.Finding{Blocks: true, Message: "cannot generate the backup key: " +
				err.Error()})
		}
		keys.Shared[credential.BackupKey], k.digests[credential.BackupKey] = digest, digest
		return keys, problems
	case len(lacking) == 0:
		return keys, problems
	case exists || unreachable > 0:
		problems = append(problems, plan.Finding{Blocks: true, Message: missingMessage(lacking, exists, unreachable),
			Remedy: missingRemedy(unreachable)})
		return keys, problems
	}
	if err := k.makeFresh(c); err != nil {
		return keys, append(problems, plan.Finding{Blocks: true, Message: "cannot generate the cluster's keys: " +
			err.Error()})
	}
	for _, path := range lacking {
		k.files[path] = k.fresh[path]
		if name, ok := strings.CutSuffix(strings.TrimPrefix(path, credential.PKIDir+"/"), ".crt"); ok {
			keys.Certificates[name] = string(k.fresh[path])
			k.files[credential.CAKeyPath(name)] = k.fresh[credential.CAKeyPath(name)]
			continue
		}
		digest := resource.DigestOf(k.fresh[path])
		keys.Shared[path], k.digests[path] = digest, digest
	}
	return keys, problems
}

func missingMessage(lacking []string, exists bool, unreachable int) string {
	if exists {
		return fmt.Sprintf("the cluster already exists, but key material is missing on all reachable control "+
			"planes: %s",
			strings.Join(lacking, ", "))
	}
	return fmt.Sprintf(
		"cannot tell whether the cluster already has keys: no reachable control plane has %s (unreachable control "+
			"planes: %d)", strings.Join(lacking, ", "), unreachable)
}

func missingRemedy(unreachable int) string {
	if unreachable > 0 {
		return "Bring the unreachable control planes back or remove them from the cluster file, then run the " +
			"command again"
	}
	return "Restore the files from your own copy. Kubewright does not generate new ones, because they would not " +
		"work with the existing cluster"
}

// makeFresh generates the keys of a new cluster, once.
func (k *Keyring) makeFresh(c *cluster.Cluster) (err error) {
	if k.fresh == nil {
		k.fresh, err = Generate(c)
	}
	return err
}

// Generate returns new key files for a cluster, by path.
func Generate(c *cluster.Cluster) (map[string][]byte, error) {
	fresh := map[string][]byte{}
	algorithm := pki.Algorithm(c.Certificates.Algorithm)
	validity, err := time.ParseDuration(c.Certificates.AuthorityValidity)
	if err != nil {
		return nil, fmt.Errorf("certificates.authorityValidity: %w", err)
	}
	for _, name := range []rotation.Name{rotation.Kubernetes, rotation.Etcd, rotation.FrontProxy} {
		pair, err := pki.NewCA(name.CommonName(), algorithm, validity, time.Now())
		if err != nil {
			return nil, fmt.Errorf("generating the CA %s: %w", name, err)
		}
		fresh[name.Path()], fresh[name.KeyPath()] = pair.Certificate, pair.Key
	}
	fresh[credential.ServiceAccountKey], fresh[credential.ServiceAccountPublic], err = pki.NewServiceAccount(algorithm)
	if err != nil {
		return nil, fmt.Errorf("generating the service account keys: %w", err)
	}
	if c.Encryption.Provider != "none" {
		if fresh[credential.EncryptionConfig], err = pki.NewEncryption(c.Encryption.Provider, "key1",
			c.Encryption.Resources); err != nil {
			return nil, err
		}
	}
	if fresh[credential.BackupKey], err = pki.NewBackupKey(); err != nil {
		return nil, fmt.Errorf("generating the backup key: %w", err)
	}
	return fresh, nil
}

// makeBackupKey generates the backup key, once, for a cluster that predates the backup feature. It returns the key's
// digest.
func (k *Keyring) makeBackupKey() (string, error) {
	if k.files[credential.BackupKey] == nil {
		key, err := pki.NewBackupKey()
		if err != nil {
			return "", err
		}
		k.files[credential.BackupKey] = key
	}
	return resource.DigestOf(k.files[credential.BackupKey]), nil
}

// Authorize records the planned resources of each host. They determine which certificates and secrets the host may
// request.
func (k *Keyring) Authorize(steps []plan.Step) {
	wanted := map[string]map[resource.ID]resource.Resource{}
	for _, s := range steps {
		for _, r := range s.Resources {
			_, certified := r.(resource.Certified)
			_, user := r.(resource.SecretUser)
			if !certified && !user {
				continue
			}
			if wanted[s.Host] == nil {
				wanted[s.Host] = map[resource.ID]resource.Resource{}
			}
			wanted[s.Host][r.ID()] = r
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted = wanted
}

func (k *Keyring) resource(host string, id resource.ID) resource.Resource {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.wanted[host][id]
}

// Sign issues the certificate for one of a host's planned resources. The certificate's content comes from the resource;
// only the public key is taken from the request.
func (k *Keyring) Sign(ctx context.Context, host string, of resource.ID, request []byte) ([]byte, error) {
	r, ok := k.resource(host, of).(resource.Certified)
	if !ok {
		return nil, fmt.Errorf("%s is not authorized to request a signature for %s", host, of)
	}
	wanted := r.Requested()
	pair, err := k.authority(ctx, wanted.CA)
	if err != nil {
		return nil, err
	}
	return pki.Sign(pair, wanted, request, time.Now())
}

func (k *Keyring) authority(ctx context.Context, name string) (pki.KeyPair, error) {
	k.mu.Lock()
	certificate, chain := k.caCertificates[name], k.state.OfCA(name).LeafChain()
	k.mu.Unlock()
	if certificate == "" {
		return pki.KeyPair{}, fmt.Errorf("unknown CA %s", name)
	}
	key, err := k.content(ctx, credential.CAKeyPath(name))
	if err != nil {
		return pki.KeyPair{}, err
	}
	return pki.KeyPair{Certificate: []byte(certificate), Key: key, Chain: []byte(chain)}, nil
}

// Secret returns a secret that one of the host's planned resources uses. Any kubelet can get the bootstrap token; the
// cluster's keys go to control planes only.
func (k *Keyring) Secret(ctx context.Context, host string, of resource.ID, name string) ([]byte, error) {
	r, ok := k.resource(host, of).(resource.SecretUser)
	if !ok || !slices.Contains(r.Secrets(), name) {
		return nil, fmt.Errorf("%s is not authorized to request this secret for %s", host, of)
	}
	switch name {
	case credential.BootstrapTokenSecret:
		return k.joinToken()
	case etcdmember.BackupKeySecret:
		return k.backupFileKey, nil
	}
	k.mu.Lock()
	plane := k.planes[host]
	k.mu.Unlock()
	if !plane {
		return nil, fmt.Errorf("%s is not a control plane; only control planes receive keys", host)
	}
	if name == rotation.RecordPath {
		return k.record.content(ctx, func(path string) ([]byte, error) { return k.live(ctx, path) })
	}
	if authority, ok := strings.CutSuffix(name, ".key"); ok && !strings.HasPrefix(name, "/") {
		return k.content(ctx, credential.CAKeyPath(authority))
	}
	return k.content(ctx, name)
}

// joinToken returns the bootstrap token that kubelets use in this run.
func (k *Keyring) joinToken() ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.token == "" {
		token, err := kubeapi.NewToken()
		if err != nil {
			return nil, err
		}
		k.token = token
	}
	return []byte(k.token), nil
}

// content returns the content of a file that control planes share, from the cache or from the first control plane that
// provides it.
func (k *Keyring) content(ctx context.Context, path string) ([]byte, error) {
	k.mu.Lock()
	content, at, digest := k.files[path], slices.Clone(k.at[path]), k.digests[path]
	recorded := digest != "" && digest == k.state.Files[path]
	k.mu.Unlock()
	if recorded {
		return k.recorded(ctx, path)
	}
	if content != nil {
		return content, nil
	}
	var failed []error
	for _, host := range at {
		files, err := k.fetch(ctx, host)
		if err == nil && files[path] == nil {
			err = fmt.Errorf("%s no longer has %s", host, path)
		}
		if err == nil && digest != "" && resource.DigestOf(files[path]) != digest {
			err = fmt.Errorf("%s changed on %s during the run", path, host)
		}
		if err != nil {
			failed = append(failed, err)
			continue
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		k.files[path] = files[path]
		return files[path], nil
	}
	return nil, fmt.Errorf("no control plane could provide %s: %w", path, errors.Join(failed...))
}
