package credential

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// KubeletJoined is a kubelet that has its own certificate, and no token any more: it stands after the unit in the same
// step. Applying it waits for the kubelet to get it, two minutes at most, and removes the file with the token.
type KubeletJoined struct {
	// Node is the name that the certificate has to be for.
	Node string `json:"node"`
}

// ID is the same everywhere.
func (k KubeletJoined) ID() resource.ID { return resource.ID{Kind: "kubelet-joined", Name: "kubelet"} }

// How long a kubelet may take to get its certificate, and how often is looked. On a machine that is not busy it takes
// two seconds once the API answers.
const (
	joinTime = 2 * time.Minute
	joinLook = 500 * time.Millisecond
)

// Observe looks for the certificate, and for the file with the token.
func (k KubeletJoined) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := observeKubelet(ctx, env, k.Node, "", "")
	if err != nil {
		return resource.Observed{}, err
	}
	_, err = k.token().observe(ctx, env, &o)
	return o, err
}

func (k KubeletJoined) token() part { return part{"token", bootstrapKubeletConf, 0o600} }

// missing is what the kubelet lacks to be one that joined.
func (k KubeletJoined) missing(o resource.Observed) string {
	switch {
	case o.Value("certificate") == noneThere:
		return "it has no certificate"
	case o.Value("certificate") != "":
		return "its certificate: " + o.Value("certificate")
	case o.Value("conf") == noneThere:
		return "it has no " + kubeletConf
	case o.Value("conf") != "":
		return kubeletConf + ": " + o.Value("conf")
	}
	return ""
}

// Diff says whether it joined, and that the token goes.
func (k KubeletJoined) Diff(o resource.Observed) []resource.Change {
	switch {
	case k.missing(o) != "":
		return []resource.Change{{What: "joined", Old: "no", New: "yes"}}
	case k.token().was(o).State == resource.Present:
		return []resource.Change{{What: "bootstrap token", Old: "present", New: "absent"}}
	}
	return nil
}

// Apply waits for the certificate, and removes the file with the token.
func (k KubeletJoined) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := k.wait(ctx, env); err != nil {
		return err
	}
	return env.Files.Remove(bootstrapKubeletConf)
}

func (k KubeletJoined) wait(ctx context.Context, env *resource.Env) error {
	lacks := ""
	why, err := resource.Patiently(ctx, env, joinLook, joinTime, func(ctx context.Context) (string, error) {
		o, err := k.Observe(ctx, env)
		if err != nil {
			return "", err
		}
		if lacks = k.missing(o); lacks == "" {
			return "", nil
		}
		return "waiting for the kubelet to join: " + lacks, nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"the kubelet did not join within %v: %s. See whether a control plane answers where %s leads, and whether "+
				"its request waits to be approved (kubectl get csr).%s",
			joinTime, lacks, bootstrapKubeletConf, k.logged(ctx, env))
	}
	return err
}

// logged is what the kubelet said of it, if that is available.
func (k KubeletJoined) logged(ctx context.Context, env *resource.Env) string {
	lines := systemd.Said(ctx, env.Systemd, systemd.KubeletUnit)
	if len(lines) == 0 {
		return ""
	}
	return " It logged:\n" + strings.Join(lines, "\n")
}
