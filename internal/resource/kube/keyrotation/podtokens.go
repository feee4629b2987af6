package keyrotation

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// podTokensTime is how long a restarted kubelet may take to write new tokens.
const podTokensTime = 90 * time.Second

// PodTokens restarts the kubelet, once per signing key, so that it fetches new service account tokens for its Pods.
// Otherwise the kubelet caches a token in memory for up to a day.
type PodTokens struct {
	// KeyID is the "kid" header of the tokens that all API servers now sign.
	KeyID string `json:"keyID"`
}

// podTokensRecord stores the ID of the key for which the kubelet was last restarted.
func podTokensRecord() resource.Record[string] {
	return resource.Record[string]{Path: resource.Dir + "/pod-tokens.json"}
}

// ID is the same on every host.
func (p PodTokens) ID() resource.ID { return resource.ID{Kind: "pod-tokens", Name: "node"} }

// Observe records whether a restart is "due" (yes or no).
func (p PodTokens) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var old []string
	lastKeyID, err := podTokensRecord().Read(env)
	if err == nil && lastKeyID != p.KeyID {
		old, err = podsWithOldTokens(ctx, env, p.KeyID)
	}
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"due": resource.YesNo(len(old) > 0)}}, nil
}

// Diff reports the kubelet restart.
func (p PodTokens) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("due") == "yes",
		resource.Change{What: "tokens", Old: "old key", New: "current key", Disturbs: true,
			Why: "the kubelet restarts to fetch them; Pods keep running"})
}

// Apply restarts the kubelet and waits for new tokens. Remaining old tokens are not an error, because a terminating Pod
// gets no new token.
func (p PodTokens) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return err
	}
	// Record the key, so that later runs do not restart the kubelet for it again.
	if err := podTokensRecord().Write(env, p.KeyID); err != nil {
		return err
	}

	_, err := systemd.PollKubelet(ctx, env, time.Second, podTokensTime, func(ctx context.Context) (string, error) {
		old, err := podsWithOldTokens(ctx, env, p.KeyID)
		if len(old) == 0 {
			return "", err
		}
		return "the kubelet has not replaced the tokens of " + words.Join(old, kubeapi.MaxNames), err
	})
	return err
}
