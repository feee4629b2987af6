package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// TokenSecrets ensures that all service account tokens in Secrets are signed by one key. The controller manager must
// already sign with that key.
type TokenSecrets struct {
	kubeapi.API `json:"api"`
	// KeyID is the "kid" header of the tokens that the key signs.
	KeyID string `json:"keyID"`
}

// ID is the same on every host.
func (s TokenSecrets) ID() resource.ID { return resource.ID{Kind: "token-secrets", Name: "cluster"} }

// Observe sets the value "old" to "yes" if any Secret holds a service account token that was signed by a key other than
// s.KeyID, and to "no" otherwise.
func (s TokenSecrets) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := s.Open(ctx, env)
	if s.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	old, err := oldTokenSecrets(ctx, c, s.KeyID)
	if err != nil {
		return resource.Observed{}, kubeapi.MarkTransient(err)
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"old": resource.YesNo(len(old) > 0)}}, nil
}

// Diff reports the replacement of the tokens.
func (s TokenSecrets) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("old") == "yes",
		resource.Change{What: "tokens", Old: "old key", New: "current key"})
}

// Apply removes the old tokens, and the controller manager fills in new ones. If the update of one Secret is rejected,
// the others are still updated.
func (s TokenSecrets) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := s.Open(ctx, env)
	if err != nil {
		return err
	}
	old, err := oldTokenSecrets(ctx, c, s.KeyID)
	if err != nil {
		return kubeapi.MarkTransient(err)
	}

	var refused []string
	var firstRefusal error
	for i, secret := range old {
		if err := interruption(ctx, env); err != nil {
			return err
		}
		if i%100 == 0 {
			env.ReportProgress(fmt.Sprintf("replacing tokens: %d of %d", i, len(old)))
		}

		ref := kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: secret.Namespace, Name: secret.Name}
		// A nil value removes the key "token" from the Secret.
		switch err := setData(ctx, c, ref, secret.ResourceVersion, "token", nil); {
		case err == nil || kube.IsNotFound(err):
			// The old token is gone.
		case kube.IsTransient(err):
			return kubeapi.MarkTransient(fmt.Errorf("replacing the token of %s: %w", ref, secretRefusal{err}))
		default:
			refused = append(refused, ref.String())
			firstRefusal = cmp.Or(firstRefusal, err)
		}
	}

	if firstRefusal != nil {
		return fmt.Errorf("replacing the token of %s: %w; if a Secret is immutable or must not be updated, delete it "+
			"and create it again without a token", words.Join(refused, kubeapi.MaxNames), secretRefusal{firstRefusal})
	}
	return nil
}

// oldTokenSecrets returns the Secrets whose token was signed by another key, without their data.
func oldTokenSecrets(ctx context.Context, c *kube.Client, keyID string) ([]*corev1.Secret, error) {
	if keyID == "" {
		return nil, errors.New("no key ID is given, so every token would count as old")
	}
	var old []*corev1.Secret
	tokens := kube.Query{Fields: "type=" + string(corev1.SecretTypeServiceAccountToken)}
	err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Secret"}, tokens, func(s *corev1.Secret) {
		if signedByOtherKey(string(s.Data["token"]), keyID) {
			s.Data = nil
			old = append(old, s)
		}
	})
	return old, err
}

// secretRefusal wraps an API error about a Secret. If the message may quote the Secret, it shows only the component
// that rejected the request.
type secretRefusal struct{ err error }

func (e secretRefusal) Unwrap() error { return e.err }

func (e secretRefusal) Error() string {
	who := regexp.MustCompile(`webhook "[\w.-]+"|ValidatingAdmissionPolicy '[\w.-]+'`).FindString(e.err.Error())
	if who == "" && !kube.QuotesObject(e.err) {
		return e.err.Error()
	}
	return "the update was rejected by the " + cmp.Or(who, "API server") + " (its message is not shown because it may quote the Secret)"
}
