package credential

import (
	"bytes"
	"cmp"
	"context"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Kubeconfig is a kubeconfig file with an embedded client certificate, owned by root with mode 0600. The key is
// generated on the host. The certificate is renewed like a Certificate.
type Kubeconfig struct {
	// Path is the file's path: "/etc/kubernetes/admin.conf".
	Path string `json:"path"`
	// Cluster is the cluster name in the file.
	Cluster string `json:"cluster"`
	// Server is the URL of the API server: "https://api.prod.internal:6443".
	Server string `json:"server"`
	// Request specifies the certificate's fields. Its common name is also the user name in the file.
	Request pki.Request `json:"request"`
}

// ID is named after the path.
func (k Kubeconfig) ID() resource.ID { return resource.ID{Kind: "kubeconfig", Name: k.Path} }

// Requested implements resource.Certified.
func (k Kubeconfig) Requested() pki.Request { return k.Request }

func (k Kubeconfig) file() part { return part{"file", k.Path, 0o600} }

// Keeps returns the file's path, so that its original content is saved.
func (k Kubeconfig) Keeps() []string { return []string{k.Path} }

// text returns the file's content for a certificate and key.
func (k Kubeconfig) text(env *resource.Env, certificate, key []byte) ([]byte, error) {
	authority, err := trusted(env, k.Request.CA, k.Request.Trust)
	if err != nil {
		return nil, err
	}
	return writeKubeconfig(k.Cluster, k.Server, k.Request.CommonName, authority,
		api.AuthInfo{ClientCertificateData: certificate, ClientKeyData: key})
}

// Observe reads the file. It is up to date if it equals what Apply would write with the certificate and key that it
// contains. The value "problem" holds the reason for a new certificate, and "content" the reason for rewriting the file
// with the same certificate.
func (k Kubeconfig) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	text, err := k.file().observe(ctx, env, &o)
	if err != nil || o.State == resource.Absent || o.Blocked != "" {
		return o, err
	}
	existing, err := readKubeconfig(text)
	if err != nil {
		o.Values["problem"] = err.Error()
		return o, nil
	}

	certificate := existing.user.ClientCertificateData
	key := existing.user.ClientKeyData
	o.Values["problem"], err = certificateProblem(env, certificate, key, k.Request)
	if err != nil || o.Values["problem"] != "" {
		return o, err
	}

	wanted, err := k.text(env, certificate, key)
	if err != nil || bytes.Equal(text, wanted) {
		return o, err
	}

	// The file differs, although its certificate is valid. Name the server or the CA as the cause, if one of them is.
	authority, err := trusted(env, k.Request.CA, k.Request.Trust)
	o.Values["content"] = cmp.Or(existing.mismatch(k.Server, authority), "it was edited")
	return o, err
}

// Diff reports why the certificate is renewed or the file is rewritten.
func (k Kubeconfig) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{resource.Creation()}
	case o.Value("problem") != "":
		return []resource.Change{{What: "renewed", Why: o.Value("problem")}}
	case o.Value("content") != "":
		return append([]resource.Change{{What: resource.WhatContent, Why: o.Value("content")}}, k.file().changes(o)...)
	}
	return k.file().changes(o)
}

// Apply writes the file, keeping its certificate if that is still valid.
func (k Kubeconfig) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	var certificate, key []byte
	var err error
	if o.State == resource.Absent || o.Value("problem") != "" {
		certificate, key, err = certify(ctx, env, k.ID(), k.Request)
	} else {
		certificate, key, err = k.pair(env)
	}
	if err != nil {
		return err
	}

	text, err := k.text(env, certificate, key)
	if err != nil {
		return err
	}
	return k.file().write(ctx, env, o, text)
}

// pair returns the certificate and key in the file.
func (k Kubeconfig) pair(env *resource.Env) (certificate, key []byte, err error) {
	text, err := resource.ReadIfExists(env, k.Path)
	if err != nil {
		return nil, nil, err
	}
	found, err := readKubeconfig(text)
	return found.user.ClientCertificateData, found.user.ClientKeyData, err
}

// Undo restores the original file.
func (k Kubeconfig) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return k.file().undo(env, previous)
}
