package podnetwork

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// PodRules restarts a running Pod that has lost its nftables rules. After "nft flush ruleset", the first command in
// /etc/nftables.conf, kube-proxy and flannel keep running without their rules. PodRules stops the containers, and the
// kubelet restarts them.
type PodRules struct {
	// Label and App are the key and value of the label that selects the Pod. The names of its nftables tables start
	// with App.
	Label string `json:"label"`
	App   string `json:"app"`
	// Chain is the chain that the Pod creates instead of tables when it runs in iptables mode.
	Chain string `json:"chain"`
	// Metrics is the URL of kube-proxy's metrics, which show whether it has written its rules yet. It may be empty.
	Metrics string `json:"metrics,omitempty"`
}

// rulesTime is how long a new container may take to write its rules.
const rulesTime = 30 * time.Second

// slowRulesTime replaces rulesTime for a kube-proxy that has not reported a successful sync. It may still be starting
// on a loaded host, or reading the Services of a large cluster.
const slowRulesTime = 5 * time.Minute

// maxMetrics is the number of bytes read from kube-proxy's metrics, which have about 100 KB.
const maxMetrics = 4 << 20

// allowance returns how long a new container may run without its rules. A kube-proxy gets the longer time until its
// metrics show that it has written its rules once.
func (r PodRules) allowance(ctx context.Context) time.Duration {
	if r.Metrics == "" {
		return rulesTime
	}
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.Metrics, nil)
	if err != nil {
		return slowRulesTime
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return slowRulesTime
	}
	defer func() { _ = response.Body.Close() }()

	metrics, _ := io.ReadAll(io.LimitReader(response.Body, maxMetrics)) // on error, use what was read
	for line := range strings.Lines(string(metrics)) {
		if strings.HasPrefix(line, "kubeproxy_sync_proxy_rules_last_timestamp_seconds") &&
			!strings.HasSuffix(line, " 0\n") { // the timestamp is 0 until the first sync
			return rulesTime
		}
	}
	return slowRulesTime
}

// ID identifies the resource by the label value.
func (r PodRules) ID() resource.ID { return resource.ID{Kind: "pod-rules", Name: r.App} }

// podsWithoutRules returns the application's Pods if neither its nftables tables nor its iptables chain exist, except
// Pods that may still be writing their rules. After an error it returns no Pods, so that a broken nft or runtime does
// not block its own repair.
func (r PodRules) podsWithoutRules(ctx context.Context, env *resource.Env) []*cri.PodSandbox {
	mayExist := func(kind, name string) bool {
		list, err := env.ListNftables(ctx, kind)
		return err != nil || strings.Contains(list, " "+name)
	}
	if mayExist("tables", r.App) || mayExist("chains", r.Chain) {
		return nil
	}

	pods, _ := env.CRI.Pods(ctx, map[string]string{r.Label: r.App})
	if len(pods) == 0 {
		return nil
	}
	allowance := r.allowance(ctx)
	return slices.DeleteFunc(pods, func(p *cri.PodSandbox) bool {
		return !container.RunsLongerThan(ctx, env, p, allowance)
	})
}

// Observe returns Absent if a Pod runs without its rules.
func (r PodRules) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return resource.PresentIf(len(r.podsWithoutRules(ctx, env)) == 0), nil
}

// Diff reports the restart. It is marked as disruptive, so that the group's rollout limit applies in case the Pods are
// merely slow to start.
func (r PodRules) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "restart of " + r.App, Why: "its nftables rules are missing", Disturbs: true})
}

// Apply stops the containers of the affected Pods.
func (r PodRules) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := resource.StopContainers(ctx, env, r.podsWithoutRules(ctx, env), resource.StopTime); err != nil {
		return resource.TransientError{Err: fmt.Errorf("stopping %s so that it re-creates its nftables rules: %w", r.App, err)}
	}
	return nil
}
