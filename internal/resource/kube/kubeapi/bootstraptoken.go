package kubeapi

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// BootstrapToken is the token with which kubelets join the cluster: a Secret of type bootstrap.kubernetes.io/token in
// kube-system that is valid for one hour. The run deletes it when it ends.
type BootstrapToken struct {
	API `json:"api"`
}

const (
	// tokenLife is the validity period of a token.
	tokenLife = time.Hour
	// tokenLeft is the minimum remaining validity that a run needs to use a token.
	tokenLeft = 10 * time.Minute
)

// ID is the same on every host.
func (b BootstrapToken) ID() resource.ID {
	return resource.ID{Kind: "bootstrap-token", Name: "kubelets"}
}

// Secrets returns the name of the bootstrap token secret.
func (b BootstrapToken) Secrets() []string { return []string{credential.BootstrapTokenSecret} }

// token fetches the token from the client.
func (b BootstrapToken) token(ctx context.Context, env *resource.Env) (id, secret string, err error) {
	if env.Secret == nil {
		return "", "", errors.New("cannot get the bootstrap token for kubelets: no client is connected")
	}
	value, err := env.Secret(ctx, b.ID(), credential.BootstrapTokenSecret)
	if err != nil {
		return "", "", fmt.Errorf("requesting the bootstrap token for kubelets: %w", err)
	}
	id, secret, ok := credential.SplitToken(string(value))
	if !ok {
		return "", "", errors.New("the bootstrap token for kubelets is not of the form ID.SECRET")
	}
	return id, secret, nil
}

// The alphabet of tokens and the lengths of their two parts (k8s.io/cluster-bootstrap/token/api).
const (
	tokenLetters = "abcdefghijklmnopqrstuvwxyz0123456789"
	tokenID      = 6
	tokenSecret  = 16
)

// NewToken generates a random bootstrap token, such as "abcdef.0123456789abcdef". Kubelets can use it once it is stored
// in the API.
func NewToken() (string, error) {
	letters := make([]byte, tokenID+tokenSecret)
	for i := range letters {
		n, err := rand.Int(rand.Reader, big.NewInt(int64(len(tokenLetters))))
		if err != nil {
			return "", err
		}
		letters[i] = tokenLetters[n.Int64()]
	}
	return string(letters[:tokenID]) + "." + string(letters[tokenID:]), nil
}

// TokenSecretName returns the name of the Secret in kube-system that holds the token with an ID.
func TokenSecretName(id string) string { return "bootstrap-token-" + id }

func tokenRef(id string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: secretKind, Namespace: "kube-system", Name: TokenSecretName(id)}
}

// Observe checks that the token exists in the API and is valid for long enough. Each run generates its own token, and
// the host fetches it from the Kubewright client through env.Secret. If no client is connected, the token counts as
// absent.
func (b BootstrapToken) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := b.API.Open(ctx, env)
	if b.API.NotCreatedYet(err) || (err == nil && env.Secret == nil) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	id, secret, err := b.token(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	live, err := c.Secret(ctx, tokenRef(id).Namespace, tokenRef(id).Name)
	if kube.IsNotFound(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, MarkTransient(fmt.Errorf("reading the bootstrap token for kubelets: %w", err))
	}

	until, err := time.Parse(time.RFC3339, string(live.Data["expiration"]))
	if err != nil || string(live.Data["token-secret"]) != secret || until.Sub(env.Kernel.Now()) < tokenLeft {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports the creation of the token.
func (b BootstrapToken) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{{What: resource.WhatPresent, Old: "absent", New: "present", Why: "valid for one hour"}}
	}
	return nil
}

// Apply stores the token in the API.
func (b BootstrapToken) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := b.API.Open(ctx, env)
	if err != nil {
		return err
	}

	id, secret, err := b.token(ctx, env)
	if err != nil {
		return err
	}
	token := tokenObject(id, secret, "The token that kubelets join with while Kubewright applies",
		env.Kernel.Now().Add(tokenLife))
	if _, err := c.Apply(ctx, token, notDryRun); err != nil {
		return tokenFailed(err)
	}
	return nil
}

// TokenDeletion requests the deletion of a bootstrap token.
type TokenDeletion struct {
	API API `json:"api"`
	// ID is the public part of the token, before the dot.
	ID string `json:"id"`
}

// Delete deletes the token from the API. A missing token is not an error.
func (d TokenDeletion) Delete(ctx context.Context, env *resource.Env) error {
	c, err := d.API.Open(ctx, env)
	if err != nil {
		return err
	}
	return c.Delete(ctx, tokenRef(d.ID))
}

// tokenObject builds the Secret of a token in the same way as kubeadm (BootstrapTokenToSecret and the defaults in
// cmd/kubeadm/app/apis/bootstraptoken/v1).
func tokenObject(id, secret, description string, until time.Time) *unstructured.Unstructured {
	r := tokenRef(id)
	data := map[string]any{}
	for key, value := range map[string]string{
		"token-id":                       id,
		"token-secret":                   secret,
		"description":                    description,
		"expiration":                     until.UTC().Format(time.RFC3339),
		"usage-bootstrap-authentication": "true",
		"usage-bootstrap-signing":        "true",
		"auth-extra-groups":              "system:bootstrappers:kubeadm:default-node-token",
	} {
		data[key] = base64.StdEncoding.EncodeToString([]byte(value))
	}

	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": r.APIVersion, "kind": r.Kind, "metadata": map[string]any{"namespace": r.Namespace,
			"name": r.Name},
		"type": "bootstrap.kubernetes.io/token", "data": data,
	}}
}

// tokenFailed returns the error for a rejected token without revealing the token.
func tokenFailed(err error) error {
	if kube.QuotesObject(err) {
		return errors.New(
			"the API server rejected the bootstrap token for kubelets; its response is not shown because it may contain the secret")
	}
	return MarkTransient(fmt.Errorf("creating the bootstrap token for kubelets: %w", err))
}
