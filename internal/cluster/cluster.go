// Package cluster holds the desired state on which components base their decisions: the complete cluster file, with the
// contents of the files that it refers to. It knows nothing about the actual state of hosts, and a Cluster does not
// change once it is loaded.
package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// Cluster is the desired state of a cluster.
type Cluster struct {
	*v1alpha1.Cluster
	// Registries lists the registries in the cluster file, with their CAs and passwords, and the cluster's own
	// registry.
	Registries []Registry
	// RegistryPasswords holds the passwords of the cluster's own registry, by user. They are secret.
	RegistryPasswords map[string]string
	// Files lists the files in the cluster file, with their contents.
	Files []File
	// AuditPolicy is the content of audit.policy, or nil for the default policy.
	AuditPolicy []byte
	// Corefile is the content of addons.coreDNS.corefile, or nil for the default Corefile.
	Corefile []byte
	// CalicoManifest is the content of network.calico.manifest.
	CalicoManifest []byte
	// Applications holds the entries of manifests and charts, with their contents.
	Applications application.Set
	// PackageKeys holds the public keys from hostPreparation.packageManagers, by package manager.
	PackageKeys map[string]string
	// EtcdAccess holds the credentials for an external etcd. It is empty if there is none.
	EtcdAccess EtcdAccess
	// Stores lists the S3 stores from backup.s3.
	Stores []Store
	// StatisticsPassword is the password from endpoint.keepalived.statistics. It is secret.
	StatisticsPassword string
	// defaultProxyMode is kube-proxy's mode if the cluster file does not set one.
	defaultProxyMode string
	// ProxyPassword is the password from runtime.proxy. It is secret.
	ProxyPassword string
	// MonitoringPassword is the password from monitoring.credentials. It is secret.
	MonitoringPassword string
	// OwnCAs holds the CAs that the user supplies. Their keys are secret.
	OwnCAs map[rotation.Name]pki.KeyPair
	// encrypts overrides the cluster file's encryption setting if it is not nil.
	encrypts *bool
}

// Registry is an image registry, with its CA certificates and password loaded.
type Registry struct {
	v1alpha1.Registry
	// CAs holds the PEM certificates from the registry's CA file.
	CAs []byte
	// HostCAs is the path of a file on hosts with further trusted certificates. It may be created after the runtime has
	// started.
	HostCAs string
	// Password is the login password. It is secret.
	Password string
}

// File is a user-supplied file with its content.
type File struct {
	v1alpha1.File
	Content []byte
}

// MaxFile is the maximum size of a user-supplied file in bytes. Such files are held in memory and compared on every
// run.
const MaxFile = 4 << 20

// Load reads the files and passwords that a cluster file refers to. Relative paths are resolved against dir.
// An unreadable manifest or chart is not an error: its entry in Applications holds the reason.
func Load(ctx context.Context, spec *v1alpha1.Cluster, dir string) (*Cluster, error) {
	c, err := LoadWithoutApplications(ctx, spec, dir)
	c.Applications = LoadApplications(spec, dir)
	return c, err
}

// LoadApplications reads the local files of manifests and charts, and no other file or password.
func LoadApplications(spec *v1alpha1.Cluster, dir string) application.Set {
	return application.Load(spec, func(name string) string { return Resolve(dir, name) })
}

// LoadWithoutApplications is like Load, but skips the files of manifests and charts, which can be large. Their entries
// have the error application.ErrNotLoaded.
func LoadWithoutApplications(ctx context.Context, spec *v1alpha1.Cluster, dir string) (*Cluster, error) {
	c := &Cluster{Cluster: spec, Applications: application.Declared(spec)}
	var errs []error
	for i, r := range spec.Registries {
		loaded := Registry{Registry: r}
		if r.CA != "" {
			content, err := readCertificates(dir, r.CA)
			if err != nil {
				errs = append(errs, fmt.Errorf("registries[%d].ca: %w", i, err))
			}
			loaded.CAs = content
		}
		if r.Credentials != nil {
			password, err := password(ctx, *r.Credentials, dir)
			if err != nil {
				errs = append(errs, fmt.Errorf("registries[%d].credentials: %w", i, err))
			}
			loaded.Password = password
		}
		c.Registries = append(c.Registries, loaded)
	}
	errs = append(errs, c.loadOwnRegistry(ctx, dir))
	for i, f := range spec.Files {
		content, err := readFile(dir, f.Source)
		if err != nil {
			errs = append(errs, fmt.Errorf("files[%d].source: %w", i, err))
		}
		c.Files = append(c.Files, File{f, content})
	}
	errs = append(errs, c.checkFlagFiles())
	var err error
	for i, s := range spec.Backup.S3 {
		loaded, err := loadStore(ctx, fmt.Sprintf("backup.s3[%d]", i), s, dir)
		errs = append(errs, err)
		c.Stores = append(c.Stores, loaded)
	}
	if spec.Etcd.External.Wanted() {
		if c.EtcdAccess, err = readEtcdAccess(dir, spec.Etcd.External); err != nil {
			errs = append(errs, err)
		}
	}
	if s := spec.Endpoint.Keepalived.Statistics; s.Wanted() {
		if c.StatisticsPassword, err = password(ctx, s.Credentials, dir); err != nil {
			errs = append(errs, fmt.Errorf("endpoint.keepalived.statistics.credentials: %w", err))
		}
	}
	if p := spec.Runtime.Proxy; p.Credentials.Username != "" {
		if c.ProxyPassword, err = password(ctx, p.Credentials, dir); err != nil {
			errs = append(errs, fmt.Errorf("runtime.proxy.credentials: %w", err))
		}
	}
	if m := spec.Monitoring; m.Wanted() {
		if c.MonitoringPassword, err = password(ctx, m.Credentials, dir); err != nil {
			errs = append(errs, fmt.Errorf("monitoring.credentials: %w", err))
		}
	}
	if c.AuditPolicy, err = readAuditPolicy(dir, spec.Audit.Policy); err != nil {
		errs = append(errs, fmt.Errorf("audit.policy: %w", err))
	}
	if c.Corefile, err = readIfNamed(dir, spec.Addons.CoreDNS.Corefile); err != nil {
		errs = append(errs, fmt.Errorf("addons.coreDNS.corefile: %w", err))
	}
	if c.CalicoManifest, err = readIfNamed(dir, spec.Network.Calico.Manifest); err != nil {
		errs = append(errs, fmt.Errorf("network.calico.manifest: %w", err))
	}
	if c.PackageKeys, err = readPackageKeys(dir, spec.HostPreparation.PackageManagers); err != nil {
		errs = append(errs, err)
	}
	if c.OwnCAs, err = c.readOwnCAs(dir); err != nil {
		errs = append(errs, err)
	}
	return c, errors.Join(errs...)
}

// readFile reads a file that the cluster file refers to.
func readFile(dir, name string) ([]byte, error) {
	path := Resolve(dir, name)
	i, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !i.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	if i.Size() > MaxFile {
		return nil, fmt.Errorf("%s has %d bytes; expected at most %d", path, i.Size(), MaxFile)
	}
	return limited.ReadFile(path, MaxFile)
}

// readCertificates reads a file that must contain a PEM certificate.
func readCertificates(dir, name string) ([]byte, error) {
	content, err := readFile(dir, name)
	if err == nil && !bytes.Contains(content, []byte("-----BEGIN CERTIFICATE-----")) {
		err = fmt.Errorf("%s contains no PEM certificate", name)
	}
	return content, err
}

// readAuditPolicy reads and validates the audit policy, if name is not empty. API servers do not start with a policy
// that is invalid or has no rules (LoadPolicyFromBytes in pkg/audit/policy of k8s.io/apiserver v0.37).
func readAuditPolicy(dir, name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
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

// readIfNamed reads a file, which must not be empty. It returns nil if name is empty.
func readIfNamed(dir, name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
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

// commandTime is the timeout for a command that prints a password.
const commandTime = time.Minute

// password reads a password from the file, environment variable or command that c specifies. Errors never include the
// password.
func password(ctx context.Context, c v1alpha1.Credentials, dir string) (string, error) {
	var secret []byte
	switch {
	case c.PasswordFile != "":
		content, err := readFile(dir, c.PasswordFile)
		if err != nil {
			return "", err
		}
		secret = content
	case c.PasswordEnv != "":
		value, set := os.LookupEnv(c.PasswordEnv)
		if !set {
			return "", fmt.Errorf("the environment variable %s is not set", c.PasswordEnv)
		}
		secret = []byte(value)
	case len(c.PasswordCommand) > 0:
		ctx, cancel := context.WithTimeout(ctx, commandTime)
		defer cancel()
		cmd := exec.CommandContext(ctx, c.PasswordCommand[0], c.PasswordCommand[1:]...)
		cmd.Dir = dir
		cmd.Stderr = os.Stderr // the command may prompt the user
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("running %s: %w", c.PasswordCommand[0], err)
		}
		secret = out
	}
	s := strings.TrimRight(string(secret), "\r\n")
	if s == "" {
		return "", errors.New("the password is empty")
	}
	return s, nil
}

// Host returns the host with the given name, or nil.
func (c *Cluster) Host(name string) *v1alpha1.Host {
	for i := range c.Hosts {
		if c.Hosts[i].Name == name {
			return &c.Hosts[i]
		}
	}
	return nil
}

// With returns the hosts that have a role, in the order of the cluster file.
func (c *Cluster) With(role v1alpha1.Role) []v1alpha1.Host {
	var hosts []v1alpha1.Host
	for _, h := range c.Hosts {
		if slices.Contains(h.Roles, role) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// EtcdHosts returns the hosts that run members of the main etcd cluster: those with the etcd role or, if there are
// none, all control plane nodes. It returns nil for an external etcd.
func (c *Cluster) EtcdHosts() []v1alpha1.Host {
	if c.Etcd.External.Wanted() {
		return nil
	}
	return v1alpha1.EtcdHosts(c.Hosts, c.Etcd.Events.Hosts)
}

// HasMember reports whether a host runs a member of the main etcd cluster.
func (c *Cluster) HasMember(h v1alpha1.Host) bool {
	if !slices.Contains(h.Roles, v1alpha1.Etcd) && !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return false // fast path for most hosts
	}
	return slices.ContainsFunc(c.EtcdHosts(), func(m v1alpha1.Host) bool { return m.Name == h.Name })
}

// HasAnyMember reports whether a host runs a member of the main etcd cluster or of the one for events.
func (c *Cluster) HasAnyMember(h v1alpha1.Host) bool {
	return c.HasMember(h) || slices.Contains(c.Etcd.Events.Hosts, h.Name)
}

// CoreHosts returns the control plane and etcd hosts. A run must lock a majority of them.
func (c *Cluster) CoreHosts() []v1alpha1.Host {
	var hosts []v1alpha1.Host
	for _, h := range c.Hosts {
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) || slices.Contains(h.Roles, v1alpha1.Etcd) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// The names of the disruption groups. GroupOf selects a host's primary group.
const (
	ControlPlanes = "control planes"
	EtcdHosts     = "etcd hosts"
	// MainMembers is used if some host has the etcd role. Its members also belong to another group.
	MainMembers   = "members of etcd"
	EventsMembers = "members of etcd for events" // its members also belong to another group
	Balancers     = "load balancers"
	Workers       = "workers"
	RegistryHosts = "registries" // all registry hosts, which may also belong to another group
)

// GroupOf returns a host's primary disruption group, based on its most important role.
func GroupOf(h v1alpha1.Host) string {
	switch {
	case slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return ControlPlanes
	case slices.Contains(h.Roles, v1alpha1.Etcd):
		return EtcdHosts
	case slices.Contains(h.Roles, v1alpha1.LoadBalancer):
		return Balancers
	case IsRegistry(h) && !RunsContainers(h):
		return RegistryHosts
	}
	return Workers
}

// Permissions returns the file's mode. Validation of the cluster file guarantees that it is an octal number.
func (f File) Permissions() fs.FileMode {
	var m fs.FileMode
	_, _ = fmt.Sscanf(strings.TrimPrefix(f.Mode, "0o"), "%o", &m)
	return m.Perm()
}
