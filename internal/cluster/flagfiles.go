package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// IsFor reports whether a host receives the file.
func (f File) IsFor(h v1alpha1.Host) bool {
	if f.InOtherPool(h) || slices.ContainsFunc(f.overrides, func(o File) bool { return o.IsFor(h) }) {
		return false
	}
	return len(f.Roles) == 0 ||
		slices.ContainsFunc(f.Roles, func(r v1alpha1.Role) bool { return slices.Contains(h.Roles, r) })
}

// InOtherPool reports whether the file belongs to a pool that a host is not in.
func (f File) InOtherPool(h v1alpha1.Host) bool { return f.pool != "" && f.pool != h.Pool }

// FileOn returns the user-supplied file that a host receives at a path.
func (c *Cluster) FileOn(h v1alpha1.Host, path string) (File, bool) {
	return lists.Find(c.Files, func(f File) bool { return f.Path == path && f.IsFor(h) })
}

// etcdReadsUserFiles reports whether a flag of etcd names a user-supplied file.
func (c *Cluster) etcdReadsUserFiles() bool {
	for _, value := range c.Etcd.ExtraArgs {
		for _, p := range c.Scopes {
			if slices.ContainsFunc(p.Files, func(f v1alpha1.File) bool { return strings.Contains(value, f.Path) }) {
				return true
			}
		}
	}
	return false
}

// AnonymousSection is the minimal anonymous access that an AuthenticationConfiguration must allow for probes and
// "kubeadm join".
const AnonymousSection = "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}, {path: /healthz}, " +
	"{path: /api/v1/namespaces/kube-public/configmaps/cluster-info}]}"

type anonymousPath struct {
	Path string `json:"path"`
}

// authentication is the part of an AuthenticationConfiguration that governs anonymous requests.
type authentication struct {
	Anonymous *struct {
		Enabled    bool            `json:"enabled"`
		Conditions []anonymousPath `json:"conditions"`
	} `json:"anonymous"`
}

// admits reports whether a path can be requested without credentials.
func (a authentication) admits(path string) bool {
	return a.Anonymous == nil || (a.Anonymous.Enabled &&
		(len(a.Anonymous.Conditions) == 0 || slices.Contains(a.Anonymous.Conditions, anonymousPath{path})))
}

// flagFile decodes the user-supplied file that a host receives at a path, and returns its source, or "" if
// there is no such file. Errors omit the decoder's message, which might quote a secret.
func (c *Cluster) flagFile(h v1alpha1.Host, path string, into any) (source string, err error) {
	f, found := c.FileOn(h, path)
	if !found || f.Content == nil {
		return "", nil
	}
	if yaml.Unmarshal(f.Content, into) != nil {
		return f.Source, fmt.Errorf("%s is not valid YAML, or one of its fields has the wrong type", f.Source)
	}
	return f.Source, nil
}

// AnonymousEverywhere reports whether a user-supplied authentication-config allows anonymous requests to all paths.
func (c *Cluster) AnonymousEverywhere() bool {
	return slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		var a authentication
		source, err := c.flagFile(h, c.Cluster.APIServer.ExtraArgs["authentication-config"], &a)
		return source != "" && err == nil && a.admits("/api")
	})
}

// checkFlagFiles rejects user-supplied configuration files that override a setting which the control plane needs to
// become healthy.
func (c *Cluster) checkFlagFiles() error {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if err := c.checkFlagFilesOn(h); err != nil {
			return err
		}
	}
	return nil
}

// checkFlagFilesOn checks the API server's authentication configuration and the scheduler's configuration on a control
// plane host. flagFile decodes each of them into its last argument. It returns an empty source for a file that the
// cluster file does not supply, and such a file is not checked.
func (c *Cluster) checkFlagFilesOn(h v1alpha1.Host) error {
	var errs []error
	var authConfig authentication
	source, err := c.flagFile(h, c.Cluster.APIServer.ExtraArgs["authentication-config"], &authConfig)
	admitsProbes := authConfig.admits("/livez") && authConfig.admits("/readyz")
	if source != "" && err == nil && !admitsProbes {
		err = fmt.Errorf("%s rejects anonymous requests to /livez or /readyz, so failing probes would keep "+
			"restarting the API servers; expected %s", source, AnonymousSection)
	}
	if err != nil {
		errs = append(errs, fmt.Errorf("apiServer.extraArgs.authentication-config: %w", err))
	}

	var schedulerConfig struct {
		ClientConnection struct {
			Kubeconfig string `json:"kubeconfig"`
		} `json:"clientConnection"`
	}

	source, err = c.flagFile(h, c.Scheduler.ExtraArgs["config"], &schedulerConfig)
	if source != "" && err == nil && schedulerConfig.ClientConnection.Kubeconfig == "" {
		err = fmt.Errorf("%s sets no kubeconfig, and the scheduler ignores --kubeconfig when it has a "+
			"configuration file; expected clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}", source)
	}
	if err != nil {
		errs = append(errs, fmt.Errorf("scheduler.extraArgs.config: %w", err))
	}
	return errors.Join(errs...)
}
