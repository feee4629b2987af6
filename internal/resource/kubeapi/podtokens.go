package kubeapi

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// podTokensTime is how long a kubelet that was restarted is given to write new tokens.
const podTokensTime = 90 * time.Second

// PodTokens has the kubelet fetch new service account tokens for its Pods, once for each key. By itself it keeps a
// token for up to a day, but only in memory.
type PodTokens struct {
	// KeyID is the "kid" in the header of the tokens that all API servers sign now.
	KeyID string `json:"keyID"`
}

// podTokensRecord holds the ID of the key for which the kubelet was restarted last.
func podTokensRecord() resource.Record[string] {
	return resource.Record[string]{Path: resource.Dir + "/pod-tokens.json"}
}

// ID is the same everywhere.
func (p PodTokens) ID() resource.ID { return resource.ID{Kind: "pod-tokens", Name: "node"} }

// Observe finds whether a restart is "due" (yes or no).
func (p PodTokens) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var old []string
	done, err := podTokensRecord().Read(env)
	if err == nil && done != p.KeyID {
		old, err = podsWithOldTokens(ctx, env, p.KeyID)
	}
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"due": resource.YesNo(len(old) > 0)}}, nil
}

// Diff says that the kubelet restarts.
func (p PodTokens) Diff(o resource.Observed) []resource.Change {
	if o.Value("due") != "yes" {
		return nil
	}
	return []resource.Change{{What: "tokens", Old: "old key", New: "current key", Disturbs: true,
		Why: "the kubelet restarts to fetch them; Pods keep running"}}
}

// Apply restarts the kubelet and waits. Tokens that stay old are no failure: a terminating Pod gets no new one.
func (p PodTokens) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := env.Systemd.Restart(ctx, systemd.KubeletUnit); err != nil {
		return err
	}
	if err := podTokensRecord().Write(env, p.KeyID); err != nil {
		return err
	}
	_, err := resource.Patiently(ctx, env, time.Second, podTokensTime, func(ctx context.Context) (string, error) {
		old, err := podsWithOldTokens(ctx, env, p.KeyID)
		if len(old) == 0 {
			return "", err
		}
		return "the kubelet has not replaced the tokens of " + someOf(old), err
	})
	return err
}
