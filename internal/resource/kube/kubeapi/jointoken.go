package kubeapi

import (
	"context"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// JoinToken requests a short-lived token for "kubeadm join". Anyone who has the token can obtain a client certificate
// for any node name.
type JoinToken struct {
	API API `json:"api"`
	// TTL is the token's validity period. It must be positive.
	TTL time.Duration `json:"ttl"`
}

// MadeToken is a token that was stored in the API.
type MadeToken struct {
	Token string    `json:"token"` // "abcdef.0123456789abcdef"
	Until time.Time `json:"until"`
}

// Make generates a token and stores it in the API. The token is not stored anywhere else.
func (j JoinToken) Make(ctx context.Context, env *resource.Env) (MadeToken, error) {
	c, err := j.API.Open(ctx, env)
	if err != nil {
		return MadeToken{}, err
	}

	token, err := NewToken()
	if err != nil {
		return MadeToken{}, err
	}
	made := MadeToken{Token: token, Until: env.Kernel.Now().Add(j.TTL).UTC().Truncate(time.Second)}
	id, secret, _ := strings.Cut(token, ".")
	object := tokenObject(id, secret, "Asked for by \"kubewright join-command\"", made.Until)
	if _, err := c.Apply(ctx, object, notDryRun); err != nil {
		return MadeToken{}, tokenFailed(err)
	}
	return made, nil
}
