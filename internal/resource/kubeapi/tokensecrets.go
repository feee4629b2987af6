package kubeapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// TokenSecrets has the service account tokens in Secrets be signed by one key. The controller manager has to sign with
// it already.
type TokenSecrets struct {
	API `json:"api"`
	// KeyID is the "kid" in the header of its tokens.
	KeyID string `json:"keyID"`
}

// ID is the same everywhere.
func (s TokenSecrets) ID() resource.ID { return resource.ID{Kind: "token-secrets", Name: "cluster"} }

// Observe finds whether there are "old" tokens (yes or no).
func (s TokenSecrets) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := s.open(ctx, env)
	if s.unmade(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	old, err := oldTokenSecrets(ctx, c, s.KeyID)
	if err != nil {
		return resource.Observed{}, passing(err)
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"old": resource.YesNo(len(old) > 0)}}, nil
}

// Diff says that tokens are replaced.
func (s TokenSecrets) Diff(o resource.Observed) []resource.Change {
	if o.Value("old") != "yes" {
		return nil
	}
	return []resource.Change{{What: "tokens", Old: "old key", New: "current key"}}
}

// Apply removes old tokens, and the controller manager fills in new ones. A Secret that is refused holds up no other.
func (s TokenSecrets) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := s.open(ctx, env)
	if err != nil {
		return err
	}
	old, err := oldTokenSecrets(ctx, c, s.KeyID)
	if err != nil {
		return passing(err)
	}
	var refused []string
	var first error
	for i, secret := range old {
		if err := interruption(ctx, env); err != nil {
			return err
		}
		if i%100 == 0 {
			env.Tell(fmt.Sprintf("replacing tokens: %d of %d", i, len(old)))
		}
		switch err := setData(ctx, c, secret, "token", nil); {
		case err == nil || kube.IsNotFound(err):
		case kube.MayPass(err):
			return passing(fmt.Errorf("replacing the token of %s: %w", kube.RefOf(secret), secretRefusal{err}))
		default:
			refused, first = append(refused, kube.RefOf(secret).String()), cmp.Or(first, err)
		}
	}
	if first != nil {
		return fmt.Errorf("replacing the token of %s: %w; if a Secret is immutable or must not be updated, delete it "+
			"and create it again without a token", someOf(refused), secretRefusal{first})
	}
	return nil
}

// oldTokenSecrets are the Secrets with a token of another key, without their data.
func oldTokenSecrets(ctx context.Context, c *kube.Client, keyID string) ([]*unstructured.Unstructured, error) {
	if keyID == "" {
		return nil, errors.New("no key is named, so every token would count as old")
	}
	var old []*unstructured.Unstructured
	err := c.EachWith(ctx, kube.Ref{APIVersion: "v1", Kind: "Secret"}, "type=kubernetes.io/service-account-token",
		func(u *unstructured.Unstructured) {
			if ofOtherKey(dataOf(u, "token"), keyID) {
				delete(u.Object, "data")
				old = append(old, u.DeepCopy()) // so that its page is not kept
			}
		})
	return old, err
}

// secretRefusal is an error of the API about a Secret. Of a message that may quote the Secret, it keeps who refused.
type secretRefusal struct{ err error }

func (e secretRefusal) Unwrap() error { return e.err }

func (e secretRefusal) Error() string {
	who := regexp.MustCompile(`webhook "[\w.-]+"|ValidatingAdmissionPolicy '[\w.-]+'`).FindString(e.err.Error())
	if who == "" && !kube.QuotesObject(e.err) {
		return e.err.Error()
	}
	return "the update failed at the " + cmp.Or(who, "API server") + " (its message may quote the Secret)"
}
