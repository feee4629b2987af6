package keyring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Authorize records the planned resources of each host. They determine which certificates and secrets the host may
// request.
func (k *Keyring) Authorize(steps []plan.Step) {
	wanted := map[string]map[resource.ID]resource.Resource{}
	for _, s := range steps {
		for _, r := range s.Resources {
			_, certified := r.(resource.Certified)
			_, usesSecrets := r.(resource.SecretUser)
			if !certified && !usesSecrets {
				continue
			}
			if wanted[s.Host] == nil {
				wanted[s.Host] = map[resource.ID]resource.Resource{}
			}
			wanted[s.Host][r.ID()] = r
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted = wanted
}

func (k *Keyring) resource(host string, id resource.ID) resource.Resource {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.wanted[host][id]
}

// Sign issues the certificate for one of a host's planned resources. The certificate's content comes from the resource;
// only the public key is taken from the request.
func (k *Keyring) Sign(ctx context.Context, host string, of resource.ID, request []byte) ([]byte, error) {
	r, ok := k.resource(host, of).(resource.Certified)
	if !ok {
		return nil, fmt.Errorf("%s is not authorized to request a signature for %s", host, of)
	}
	wanted := r.Requested()
	pair, err := k.authority(ctx, wanted.CA)
	if err != nil {
		return nil, err
	}
	return pki.Sign(pair, wanted, request, time.Now())
}

func (k *Keyring) authority(ctx context.Context, name string) (pki.KeyPair, error) {
	k.mu.Lock()
	certificate, chain := k.caCertificates[name], k.state.OfCA(name).LeafChain()
	k.mu.Unlock()
	if certificate == "" {
		return pki.KeyPair{}, fmt.Errorf("unknown CA %s", name)
	}
	key, err := k.content(ctx, credential.CAKeyPath(name))
	if err != nil {
		return pki.KeyPair{}, err
	}
	return pki.KeyPair{Certificate: []byte(certificate), Key: key, Chain: []byte(chain)}, nil
}

// Secret returns a secret that one of the host's planned resources uses. Any such host can get the bootstrap token and
// the key that decrypts the backup being restored. All other keys go to control planes only.
func (k *Keyring) Secret(ctx context.Context, host string, resourceID resource.ID, name string) ([]byte, error) {
	r, ok := k.resource(host, resourceID).(resource.SecretUser)
	if !ok || !slices.Contains(r.Secrets(), name) {
		return nil, fmt.Errorf("%s is not authorized to request this secret for %s", host, resourceID)
	}

	switch name {
	case credential.BootstrapTokenSecret:
		return k.joinToken()
	case etcdmember.BackupKeySecret:
		return k.backupFileKey, nil
	}

	k.mu.Lock()
	isControlPlane := k.controlPlanes[host]
	k.mu.Unlock()
	if !isControlPlane {
		return nil, fmt.Errorf("%s is not a control plane; only control planes receive keys", host)
	}
	if wanted, isRecipients := r.(etcdmember.BackupRecipients); isRecipients {
		return k.defaultRecipients(ctx, wanted)
	}
	if name == rotation.RecordPath {
		return k.record.content(ctx, func(path string) ([]byte, error) { return k.live(ctx, path) })
	}
	// A name such as "ca.key" stands for the key of that CA. Any other name is the path of a shared file.
	if authority, ok := strings.CutSuffix(name, ".key"); ok && !strings.HasPrefix(name, "/") {
		return k.content(ctx, credential.CAKeyPath(authority))
	}
	return k.content(ctx, name)
}

// joinToken returns the bootstrap token that kubelets use in this run.
func (k *Keyring) joinToken() ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.token == "" {
		token, err := kubeapi.NewToken()
		if err != nil {
			return nil, err
		}
		k.token = token
	}
	return []byte(k.token), nil
}

// JoinTokenID returns the public part of the run's bootstrap token, or "" if no host has requested the token.
func (k *Keyring) JoinTokenID() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	id, _, _ := credential.SplitToken(k.token)
	return id
}
