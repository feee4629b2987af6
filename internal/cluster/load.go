package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// MaxFile is the maximum size of a user-supplied file in bytes. Such files are held in memory and compared on every
// run.
const MaxFile = 4 << 20

// Inputs is a set of the secret or large things that a cluster file refers to. A command reads only those that it
// uses, because the source of a password may itself run in the broken cluster.
type Inputs uint

// The inputs. Other files, such as CA certificates, are always read.
const (
	RegistryLogins   Inputs = 1 << iota // the passwords with which nodes pull images
	RegistryUsers                       // the passwords that the cluster's own registry accepts
	StoreKeys                           // the keys, tokens and proxy passwords of backup stores
	StatisticsLogin                     // the password of the load balancers' statistics page
	ProxyLogin                          // the password of the container runtime's proxy
	MonitoringLogin                     // the password of the metrics proxy
	BackupHeartbeat                     // the URL that is requested after each backup
	BGPLogins                           // the passwords of BGP sessions
	CAKeys                              // the keys of the user's own CAs
	ExternalEtcdKey                     // the credentials for an external etcd
	UserFiles                           // the contents of the entries in files
	EtcdFiles                           // like UserFiles, but only if a flag of etcd names one of them
	ApplicationFiles                    // the files of manifests and charts

	AllInputs Inputs = 1<<iota - 1
	// PasswordInputs holds the inputs that Cluster.Passwords returns.
	PasswordInputs = RegistryLogins | RegistryUsers | StoreKeys | StatisticsLogin | ProxyLogin | MonitoringLogin |
		BackupHeartbeat | BGPLogins
	// PlanInputs holds the inputs without which no plan is correct, because static Pod manifests contain their digests.
	PlanInputs = ExternalEtcdKey | UserFiles
)

// Has reports whether everything that the cluster file names of the given inputs was read.
func (c *Cluster) Has(inputs Inputs) bool { return c.lacks&inputs == 0 }

// Load reads all files and passwords that a cluster file refers to. Relative paths are resolved against dir.
// An unreadable manifest or chart is not an error: its entry in Applications holds the reason. To build
// kustomizations, use Selection.Load.
func Load(ctx context.Context, spec *v1alpha1.Cluster, dir string) (*Cluster, error) {
	c, _, err := Selection{Required: AllInputs}.Load(ctx, spec, dir)
	return c, err
}

// CheckApplications reads the local files of manifests and charts to find their errors. It runs no command, so the
// result lacks the content of encrypted files, and must not be applied.
func CheckApplications(spec *v1alpha1.Cluster, dir string, k application.Kustomizer) application.Set {
	return application.Load(spec, func(name string) string { return Resolve(dir, name) }, nil, k)
}

// Selection states which inputs a command reads. An input that is in both sets is required.
type Selection struct {
	Required, Optional Inputs
	// Kustomizer builds the kustomizations among the ApplicationFiles.
	Kustomizer application.Kustomizer
}

// Load reads the files and passwords that a cluster file refers to, but of the Inputs only those that s selects.
// Relative paths are resolved against dir. It returns an error if a required input cannot be read, and a warning for
// each optional input that cannot be read.
func (s Selection) Load(ctx context.Context, spec *v1alpha1.Cluster, dir string) (_ *Cluster, warnings []error,
	_ error) {
	c := &Cluster{Cluster: spec, Applications: application.Declared(spec)}
	// etcd's files cannot be read separately. If a flag of etcd names a user-supplied file, read all such files.
	if s.Required&EtcdFiles != 0 && c.etcdReadsUserFiles() {
		s.Required |= UserFiles
	}
	// The loader fills in c, and collects the errors and warnings that are returned at the end.
	l := &loader{Selection: s, c: c, dir: dir, passwords: map[string]func() (string, error){},
		secrets: newSecretFiles(ctx, spec.Decryption, dir)}
	l.registries(ctx)
	l.ownRegistry(ctx)
	l.userFiles()

	for i, store := range spec.Backup.S3 {
		c.Stores = append(c.Stores, l.store(ctx, fmt.Sprintf("backup.s3[%d]", i), store))
	}
	if source := spec.Backup.HeartbeatURL; source.Wanted() {
		c.HeartbeatURL = l.heartbeatURL(ctx, source)
	}

	if spec.Etcd.External.Wanted() {
		l.read(ExternalEtcdKey, func() (err error) {
			c.EtcdAccess, err = readEtcdAccess(l.secrets, spec.Etcd.External)
			return err
		})
	}
	if page := spec.Endpoint.Keepalived.Statistics; page.Wanted() {
		c.StatisticsPassword = l.password(ctx, StatisticsLogin, "endpoint.keepalived.statistics.credentials",
			page.Credentials)
	}

	l.poolInputs(ctx)
	if m := spec.Monitoring; m.Wanted() {
		c.MonitoringPassword = l.password(ctx, MonitoringLogin, "monitoring.credentials", m.Credentials)
	}

	l.bgpPasswords(ctx)
	l.publicFiles()
	l.ownCAs()
	l.read(ApplicationFiles, func() error {
		c.Applications = application.Load(spec, func(name string) string { return Resolve(dir, name) }, l.secrets.Run,
			s.Kustomizer)
		return nil // each entry holds its own error
	})
	return c, l.warnings, errors.Join(l.errs...)
}

// loader fills in a Cluster, and collects all errors.
type loader struct {
	Selection
	c              *Cluster
	dir            string
	secrets        secretFiles
	errs, warnings []error
	// passwords holds the result of each source, so that a command that several fields name runs once.
	passwords map[string]func() (string, error)
}

// read calls a function that reads a part of an input, if the input is selected. It reports whether the part was read.
func (l *loader) read(input Inputs, read func() error) bool {
	if (l.Required|l.Optional)&input != 0 {
		switch err := read(); {
		case err == nil:
			return true
		case l.Required&input != 0:
			l.errs = append(l.errs, err)
		default:
			l.warnings = append(l.warnings, err)
		}
	}
	l.c.lacks |= input
	return false
}

// publicFile returns the content of a file that every command reads, or nil if name is empty.
func (l *loader) publicFile(field, name string, read func(dir, name string) ([]byte, error)) []byte {
	if name == "" {
		return nil
	}
	content, err := read(l.dir, name)
	l.errs = append(l.errs, inField(field, err))
	return content
}

// inField adds the path of a field to an error, unless the error is nil.
func inField(field string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", field, err)
}

func (l *loader) registries(ctx context.Context) {
	for i, r := range l.c.Cluster.Registries {
		field := fmt.Sprintf("registries[%d]", i)
		loaded := Registry{Registry: r, CAs: l.publicFile(field+".ca", r.CA, readCertificates)}
		if r.Credentials != nil {
			loaded.Password = l.password(ctx, RegistryLogins, field+".credentials", *r.Credentials)
		}
		l.c.Registries = append(l.c.Registries, loaded)
	}
}

func (l *loader) publicFiles() {
	c := l.c
	c.AuditPolicy = l.publicFile("audit.policy", c.Audit.Policy, readAuditPolicy)
	c.Corefile = l.publicFile("addons.coreDNS.corefile", c.Addons.CoreDNS.Corefile, readNonEmpty)
	c.CalicoManifest = l.publicFile("network.calico.manifest", c.Network.Calico.Manifest, readNonEmpty)
}

// readFile reads a plain file that the cluster file refers to.
func readFile(dir, name string) ([]byte, error) {
	return readPlain(Resolve(dir, name), MaxFile)
}

// readRegular reads a regular file. Opening anything else, such as a named pipe, could block.
func readRegular(path string, limit limited.Size) ([]byte, error) {
	i, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !i.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	if i.Size() > int64(limit) {
		return nil, fmt.Errorf("%s has %d bytes; expected at most %d", path, i.Size(), limit)
	}
	return limited.ReadFile(path, limit)
}

// readCertificates reads a file that must contain a PEM certificate.
func readCertificates(dir, name string) ([]byte, error) {
	content, err := readFile(dir, name)
	if err == nil && !bytes.Contains(content, []byte("-----BEGIN CERTIFICATE-----")) {
		err = fmt.Errorf("%s contains no PEM certificate", name)
	}
	return content, err
}

// readAuditPolicy reads and validates the audit policy. API servers do not start with a policy
// that is invalid or has no rules (LoadPolicyFromBytes in pkg/audit/policy of k8s.io/apiserver v0.37).
func readAuditPolicy(dir, name string) ([]byte, error) {
	content, err := readFile(dir, name)
	if err != nil {
		return nil, err
	}

	const want = "expected an audit.k8s.io/v1 Policy with rules"
	var policy struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Rules      []any  `json:"rules"`
	}
	if err := yaml.Unmarshal(content, &policy); err != nil {
		return nil, fmt.Errorf("cannot parse %s: %w; %s", name, err, want)
	}
	if policy.APIVersion != "audit.k8s.io/v1" || policy.Kind != "Policy" {
		return nil, fmt.Errorf("%s has kind %q and apiVersion %q; %s", name, policy.Kind, policy.APIVersion, want)
	}
	if len(policy.Rules) == 0 {
		return nil, fmt.Errorf("%s has no rules; %s", name, want)
	}
	return content, nil
}

// readNonEmpty reads a file, which must not be empty.
func readNonEmpty(dir, name string) ([]byte, error) {
	content, err := readFile(dir, name)
	if err == nil && len(bytes.TrimSpace(content)) == 0 {
		err = fmt.Errorf("%s is empty", name)
	}
	return content, err
}

// Resolve expands a path from a cluster file that is stored in dir. It handles "~/" and relative paths.
func Resolve(dir, name string) string {
	if rest, ok := strings.CutPrefix(name, "~/"); ok {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}
