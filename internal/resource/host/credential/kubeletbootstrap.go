package credential

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// BootstrapTokenSecret is the name of the secret that holds the kubelets' bootstrap token ("abcdef.0123456789abcdef").
const BootstrapTokenSecret = "bootstrap-token"

// KubeletBootstrap writes /etc/kubernetes/bootstrap-kubelet.conf, which contains the token with which a kubelet
// requests its first certificate. The file is needed only while the kubelet has no valid certificate.
//
// The kubelet falls back to this file if the certificate in kubelet.conf has expired. It accepts any unexpired
// certificate, even one for another cluster or node (isClientConfigStillValid in pkg/kubelet/certificate/bootstrap,
// v1.37.1). Apply therefore removes the references to an invalid certificate. The files that contain the keys stay.
type KubeletBootstrap struct {
	// Cluster and Server are as in Kubeconfig.
	Cluster string `json:"cluster"`
	Server  string `json:"server"`
	// Node is the node name for which the certificate must be issued.
	Node string `json:"node"`
	// Trust is as in pki.Request.
	Trust string `json:"trust,omitempty"`
}

// ID is the same on every host.
func (k KubeletBootstrap) ID() resource.ID {
	return resource.ID{Kind: "kubelet-bootstrap", Name: "kubelet"}
}

// Secrets returns the name of the bootstrap token secret.
func (k KubeletBootstrap) Secrets() []string { return []string{BootstrapTokenSecret} }

// tokenUser is kubeadm's name for the token's user in the file (cmd/kubeadm/app/discovery, v1.37.1).
const tokenUser = "tls-bootstrap-token-user"

// tokenAge is the maximum age of the bootstrap file while a kubelet waits for its certificate. An older file was left
// by an earlier run, and its token may have expired.
const tokenAge = joinTime

func (k KubeletBootstrap) file() part { return part{"token", bootstrapKubeletConf, 0o600} }

// Keeps returns the files that Apply may replace or remove.
func (k KubeletBootstrap) Keeps() []string {
	return []string{bootstrapKubeletConf, kubeletConf, KubeletClientPair}
}

// Observe checks the kubelet's credentials, and whether the bootstrap file would let it obtain new ones. The token
// itself never appears in plans.
func (k KubeletBootstrap) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := observeKubelet(ctx, env, k.Node, k.Server, k.Trust)
	if err != nil {
		return resource.Observed{}, err
	}
	text, err := k.file().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}
	o.Values["token"], err = k.problem(ctx, env, text)
	return o, err
}

// problem returns the reason why text, the content of bootstrap-kubelet.conf, cannot be used to join, or "" if it can.
// text is nil if the file is missing.
func (k KubeletBootstrap) problem(ctx context.Context, env *resource.Env, text []byte) (string, error) {
	if text == nil {
		return problemAbsent, nil
	}
	conf, err := readKubeconfig(text)
	if err != nil {
		return err.Error(), nil
	}
	if _, _, ok := SplitToken(conf.user.Token); !ok {
		return "it contains no token", nil
	}

	authority, err := resource.ReadIfExists(env, authorityPath(pki.Kubernetes))
	if err != nil {
		return "", err
	}
	if why := conf.mismatch(k.Server, authority); why != "" {
		return why, nil
	}

	info, err := env.Files.Stat(bootstrapKubeletConf)
	if err != nil {
		return "", err
	}
	if env.Kernel.Now().Sub(info.ModTime).Abs() > tokenAge || !k.isCurrent(ctx, env, conf.user.Token) {
		return "it was left by an earlier run", nil
	}
	return "", nil
}

// isCurrent reports whether a token is known to belong to this run. Each run deletes its token when it ends, so a
// kubelet cannot join with that of an interrupted run, however recent.
func (k KubeletBootstrap) isCurrent(ctx context.Context, env *resource.Env, token string) bool {
	if env.Secret == nil {
		return false
	}
	current, err := env.Secret(ctx, k.ID(), BootstrapTokenSecret)
	return err == nil && string(current) == token // Apply reports the error
}

// preventsBootstrap reports whether the kubelet has invalid credentials that it would use instead of the bootstrap
// token.
func preventsBootstrap(o resource.Observed) bool {
	return o.Value("certificate") != problemAbsent || o.Value("conf") == noPair
}

// Diff reports how the kubelet gets credentials if it has no valid ones. The observed values "certificate", "conf" and
// "token" each describe a problem, and are empty if there is none.
func (k KubeletBootstrap) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.Value("certificate") == "": // the kubelet has a valid certificate and needs no token
		return kubeletConfChanges(o)
	case o.Value("token") == "" && !preventsBootstrap(o): // the kubelet will use the existing token
		return k.file().changes(o)
	}

	// The kubelet must bootstrap. If it has credentials or a token already, say what is wrong with them.
	c := resource.Change{What: "kubelet credentials", New: "by bootstrap token"}
	switch {
	case o.Value("certificate") != problemAbsent: // a certificate exists, but is invalid
		c.Old = "invalid"
		c.Why = o.Value("certificate")
	case o.Value("conf") == noPair: // kubelet.conf does not refer to the certificate that the kubelet renews
		c.Old = "invalid"
		c.Why = o.Value("conf")
	case o.Value("token") != problemAbsent: // a token exists, but is invalid
		c.Old = "by bootstrap token"
		c.New = "by a new bootstrap token"
		c.Why = o.Value("token")
	}
	return []resource.Change{c}
}

// Apply writes the token and removes the credentials that the kubelet would use instead. It removes the certificate
// link before kubelet.conf, because the kubelet would use the link even without that file.
func (k KubeletBootstrap) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if o.Value("certificate") == "" { // the certificate has no problem, so no token is needed
		return writeKubeletConf(ctx, env, o, k.Cluster, k.Server, nodeUser(k.Node))
	}
	token, err := env.Secret(ctx, k.ID(), BootstrapTokenSecret)
	if err != nil {
		return fmt.Errorf("fetching the bootstrap token: %w", err)
	}
	if _, _, ok := SplitToken(string(token)); !ok {
		return errors.New("received an invalid bootstrap token; expected the form abcdef.0123456789abcdef")
	}

	authority, err := needCA(env, pki.Kubernetes)
	if err != nil {
		return err
	}
	text, err := writeKubeconfig(k.Cluster, k.Server, tokenUser, authority, api.AuthInfo{Token: string(token)})
	if err != nil {
		return err
	}

	// Write the file even if it is unchanged: Observe rejects a token whose file is older than tokenAge.
	if err := env.Files.Write(bootstrapKubeletConf, resource.Attributes{Mode: 0o600},
		bytes.NewReader(text)); err != nil {
		return err
	}
	if !preventsBootstrap(o) {
		return nil
	}
	if err := env.Files.Remove(KubeletClientPair); err != nil {
		return err
	}
	return env.Files.Remove(kubeletConf)
}

// Undo removes the credentials that the kubelet obtained and restores its original ones.
func (k KubeletBootstrap) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := k.file().undo(env, previous); err != nil {
		return err
	}
	return undoKubelet(env, previous)
}

// SplitToken splits a bootstrap token and reports whether it is well-formed (BootstrapTokenPattern in
// k8s.io/cluster-bootstrap/token/api, v1.37.1).
func SplitToken(token string) (id, secret string, ok bool) {
	id, secret, ok = strings.Cut(token, ".")
	return id, secret, ok && len(id) == 6 && len(secret) == 16 &&
		strings.Trim(id+secret, "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}
