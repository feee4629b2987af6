package credential

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// KubeletJoined ensures that the kubelet has its own certificate and no longer has a bootstrap token. It follows the
// kubelet's unit in the same step. Apply waits up to two minutes for the certificate, and then removes the token file.
type KubeletJoined struct {
	// Node is the node name for which the certificate must be issued.
	Node string `json:"node"`
}

// ID is the same on every host.
func (k KubeletJoined) ID() resource.ID { return resource.ID{Kind: "kubelet-joined", Name: "kubelet"} }

// The timeout and polling interval for the kubelet to get its certificate. On an idle host it takes two seconds once
// the API responds.
const (
	joinTime         = 2 * time.Minute
	joinPollInterval = 200 * time.Millisecond
)

// slowJoin is the wait for the certificate after which the kubelet is restarted. Without a certificate, each of its
// watches doubles its retry interval (client-go's reflector). A Pod that arrives before the Services are read then
// fails to start, and is retried only after 10 to 15 seconds. In a new cluster, the certificate takes longer than this,
// because the controller manager is still starting.
const slowJoin = 3 * time.Second

// Observe checks for the certificate and the token file.
func (k KubeletJoined) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := observeKubelet(ctx, env, k.Node, "", "")
	if err != nil {
		return resource.Observed{}, err
	}
	_, err = k.token().observe(ctx, env, &o)
	return o, err
}

func (k KubeletJoined) token() part { return part{"token", bootstrapKubeletConf, 0o600} }

// missing returns what the kubelet lacks to count as joined, or "" if it has joined.
func (k KubeletJoined) missing(o resource.Observed) string {
	switch {
	case o.Value("certificate") == problemAbsent:
		return "it has no certificate"
	case o.Value("certificate") != "":
		return "its certificate is invalid: " + o.Value("certificate")
	case o.Value("conf") == problemAbsent:
		return "it has no " + kubeletConf
	case o.Value("conf") != "":
		return kubeletConf + ": " + o.Value("conf")
	}
	return ""
}

// Diff reports that the kubelet joins, or that the token is removed.
func (k KubeletJoined) Diff(o resource.Observed) []resource.Change {
	switch {
	case k.missing(o) != "":
		return []resource.Change{{What: "joined", Old: "no", New: "yes"}}
	case k.token().observed(o).State == resource.Present:
		return []resource.Change{{What: "bootstrap token", Old: "present", New: "absent"}}
	}
	return nil
}

// Apply waits for the certificate and removes the token file. After a slow join, it restarts the kubelet.
func (k KubeletJoined) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	start := time.Now()
	if err := k.wait(ctx, env); err != nil {
		return err
	}
	slow := time.Since(start) > slowJoin
	if err := env.Files.Remove(bootstrapKubeletConf); err != nil || !slow {
		return err
	}
	env.ReportProgress("restarting the kubelet with its new certificate")
	return env.Systemd.Restart(ctx, systemd.KubeletUnit)
}

// wait polls until the kubelet has a valid certificate and kubeconfig. After joinTime, it fails with an excerpt of the
// kubelet's log.
func (k KubeletJoined) wait(ctx context.Context, env *resource.Env) error {
	missing := ""
	why, err := systemd.PollKubelet(ctx, env, joinPollInterval, joinTime, func(ctx context.Context) (string, error) {
		o, err := k.Observe(ctx, env)
		if err != nil {
			return "", err
		}
		missing = k.missing(o)
		if missing == "" {
			return "", nil
		}
		return "waiting for the kubelet to join: " + missing, nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf(
			"the kubelet did not join within %v: %s. Check that the API server named in %s is reachable, and "+
				"whether the kubelet's certificate request is waiting for approval (kubectl get csr).%s",
			joinTime, missing, bootstrapKubeletConf, k.logExcerpt(ctx, env))
	}
	return err
}

// logExcerpt returns the relevant lines of the kubelet's log, if they are available.
func (k KubeletJoined) logExcerpt(ctx context.Context, env *resource.Env) string {
	lines := systemd.FailureLog(ctx, env.Systemd, systemd.KubeletUnit)
	if len(lines) == 0 {
		return ""
	}
	return " Kubelet log:\n" + strings.Join(lines, "\n")
}
