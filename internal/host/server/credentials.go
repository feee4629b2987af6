package server

import (
	"context"
	"errors"
	"io/fs"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/host/gather"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Shared returns the files that control plane nodes share, if the client holds the lock. They reach other control plane
// nodes through the client's memory.
func (a *server) Shared(context.Context, *protocol.SharedRequest) (*protocol.SharedReply, error) {
	done, err := a.beginWithHostLock()
	if err != nil {
		return nil, err
	}
	defer done()

	paths := append(credential.SharedFiles(), rotation.RecordPath)
	for _, name := range pki.CAs() {
		paths = append(paths, credential.PKIDir+"/"+name+".key")
	}

	r := &protocol.SharedReply{Files: map[string][]byte{}}
	for _, path := range paths {
		content, err := gather.SharedContent(a.options.Env.Files, path)
		switch {
		case errors.Is(err, fs.ErrNotExist): // a missing file is omitted
		case err != nil:
			return nil, explainError(err)
		default:
			r.Files[path] = content
		}
	}
	return r, nil
}

// Certify asks the Kubernetes API to sign a user certificate. It does not change the host, so it needs no lock.
func (a *server) Certify(ctx context.Context, r *protocol.CertifyRequest) (*protocol.CertifyReply, error) {
	certificate, err := r.Certificate.Issue(ctx, a.env())
	return &protocol.CertifyReply{Certificate: certificate}, explainError(err)
}

// Join creates a bootstrap token in the Kubernetes API. It does not change the host, so it needs no lock.
func (a *server) Join(ctx context.Context, r *protocol.JoinRequest) (*protocol.JoinReply, error) {
	made, err := r.Token.Make(ctx, a.env())
	return &protocol.JoinReply{Made: made}, explainError(err)
}

// DeleteToken deletes a bootstrap token in the Kubernetes API. It does not change the host, so it needs no lock.
func (a *server) DeleteToken(ctx context.Context, r *protocol.DeleteTokenRequest) (*protocol.DeleteTokenReply, error) {
	return &protocol.DeleteTokenReply{}, explainError(r.Token.Delete(ctx, a.env()))
}
