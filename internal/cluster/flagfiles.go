package cluster

import (
	"errors"
	"fmt"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// IsFor says whether a host is to have a file.
func (f File) IsFor(h v1alpha1.Host) bool {
	return len(f.Roles) == 0 ||
		slices.ContainsFunc(f.Roles, func(r v1alpha1.Role) bool { return slices.Contains(h.Roles, r) })
}

// FileOn is the file of the user's that a host is to have at a path.
func (c *Cluster) FileOn(h v1alpha1.Host, path string) (File, bool) {
	for _, f := range c.Files {
		if f.Path == path && f.IsFor(h) {
			return f, true
		}
	}
	return File{}, false
}

// AnonymousSection is what an AuthenticationConfiguration needs for probes and "kubeadm join", and no more.
const AnonymousSection = "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}, {path: /healthz}, " +
	"{path: /api/v1/namespaces/kube-public/configmaps/cluster-info}]}"

type anonymousPath struct {
	Path string `json:"path"`
}

// authentication is what an AuthenticationConfiguration says of anonymous requests.
type authentication struct {
	Anonymous *struct {
		Enabled    bool            `json:"enabled"`
		Conditions []anonymousPath `json:"conditions"`
	} `json:"anonymous"`
}

// admits says whether a path can be asked without credentials.
func (a authentication) admits(path string) bool {
	return a.Anonymous == nil || a.Anonymous.Enabled &&
		(len(a.Anonymous.Conditions) == 0 || slices.Contains(a.Anonymous.Conditions, anonymousPath{path}))
}

// flagFile decodes the file that control planes get at a path. Its source is empty if the cluster file brings none.
// What the decoder says is left out of errors: it may quote a secret.
func (c *Cluster) flagFile(path string, into any) (source string, err error) {
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if f, found := c.FileOn(h, path); found && f.Content != nil {
			if yaml.Unmarshal(f.Content, into) != nil {
				return f.Source, fmt.Errorf("%s is not valid YAML, or a field of it has the wrong type", f.Source)
			}
			return f.Source, nil
		}
	}
	return "", nil
}

// AnonymousEverywhere says whether an authentication-config of the user's admits anonymous requests to all paths.
func (c *Cluster) AnonymousEverywhere() bool {
	var a authentication
	source, err := c.flagFile(c.Cluster.APIServer.ExtraArgs["authentication-config"], &a)
	return source != "" && err == nil && a.admits("/api")
}

// checkFlagFiles refuses files of the user's that take the place of something without which a control plane is never
// healthy.
func (c *Cluster) checkFlagFiles() error {
	var wrong []error
	var a authentication
	source, err := c.flagFile(c.Cluster.APIServer.ExtraArgs["authentication-config"], &a)
	if source != "" && err == nil && !(a.admits("/livez") && a.admits("/readyz")) {
		err = fmt.Errorf("%s refuses anonymous requests to /livez or /readyz, so probes would restart API servers "+
			"for ever; expected %s", source, AnonymousSection)
	}
	if err != nil {
		wrong = append(wrong, fmt.Errorf("apiServer.extraArgs.authentication-config: %w", err))
	}
	var s struct {
		ClientConnection struct {
			Kubeconfig string `json:"kubeconfig"`
		} `json:"clientConnection"`
	}
	source, err = c.flagFile(c.Scheduler.ExtraArgs["config"], &s)
	if source != "" && err == nil && s.ClientConnection.Kubeconfig == "" {
		err = fmt.Errorf("%s names no kubeconfig, and beside it the scheduler ignores the flag; expected "+
			"clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}", source)
	}
	if err != nil {
		wrong = append(wrong, fmt.Errorf("scheduler.extraArgs.config: %w", err))
	}
	return errors.Join(wrong...)
}
