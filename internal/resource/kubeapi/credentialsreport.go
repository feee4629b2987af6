package kubeapi

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	credentialIDKey = "authentication.kubernetes.io/credential-id"
	podNameKey      = "authentication.kubernetes.io/pod-name"
	// maxAuditLine is in bytes. A policy may have whole lists of objects recorded.
	maxAuditLine = 256 << 20
)

// CredentialsReport looks in a control plane's audit log for the client certificates or tokens that were used, but for
// those of nodes, the control plane and Kubewright. It finds a list of CredentialUse. It cannot see requests that the
// audit policy leaves out, nor tokens from Secrets, which have no ID.
type CredentialsReport struct {
	// AuditLog is the path of the current file.
	AuditLog string    `json:"auditLog"`
	Since    time.Time `json:"since"`
	// Tokens looks for those instead of certificates.
	Tokens bool `json:"tokens,omitempty"`
}

// CredentialUse is that one program used one credential.
type CredentialUse struct {
	// Credential is "X509SHA256=…" or "JTI=…".
	Credential string `json:"credential"`
	User       string `json:"user"`
	// Program is the first word of the user agent: "kubectl".
	Program string `json:"program,omitempty"`
	// Pod to which a token is bound: "namespace/name".
	Pod string `json:"pod,omitempty"`
	// From is the source IP of the last request.
	From string `json:"from,omitempty"`
	// First and Last are when requests were received.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// ID names the kind of credentials.
func (r CredentialsReport) ID() resource.ID {
	if r.Tokens {
		return resource.ID{Kind: "credentials-used", Name: "tokens"}
	}
	return resource.ID{Kind: "credentials-used", Name: "certificates"}
}

// Look sorts by user, program and credential.
func (r CredentialsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	uses, index := []CredentialUse{}, map[[2]string]int{}
	add := func(u CredentialUse) {
		key := [2]string{u.Credential, u.Program}
		switch i, known := index[key]; {
		case !known:
			index[key], uses = len(uses), append(uses, u)
		case u.First.Before(uses[i].First):
			uses[i].First = u.First
		case u.Last.After(uses[i].Last):
			uses[i].Last, uses[i].From = u.Last, u.From
		}
	}
	// The current file is first: if it is rotated meanwhile, it is read twice instead of never.
	if err := r.read(ctx, env, r.AuditLog, add); err != nil {
		return nil, fmt.Errorf("reading the audit log %s: %w", r.AuditLog, err)
	}
	dir, base := path.Dir(r.AuditLog), path.Base(r.AuditLog)
	names, err := env.Files.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		// A rotated file is named after when it ended, in UTC: audit-2026-01-02T15-04-05.000.log.
		stamp, ours := strings.CutPrefix(name, strings.TrimSuffix(base, path.Ext(base))+"-")
		stamp = strings.TrimSuffix(strings.TrimSuffix(stamp, ".gz"), path.Ext(base))
		if end, err := time.Parse("2006-01-02T15-04-05.000", stamp); !ours || err != nil || end.Before(r.Since) {
			continue
		}
		if err := r.read(ctx, env, path.Join(dir, name), add); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("reading the audit log %s: %w", path.Join(dir, name), err)
		}
	}
	slices.SortFunc(uses, func(a, b CredentialUse) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Program, b.Program),
			cmp.Compare(a.Credential, b.Credential))
	})
	return uses, nil
}

func (r CredentialsReport) read(ctx context.Context, env *resource.Env, file string, add func(CredentialUse)) error {
	f, err := env.Files.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	from := resource.Interruptible(ctx, f)
	if path.Ext(file) == ".gz" {
		if from, err = gzip.NewReader(from); err != nil {
			return err
		}
	}
	kind := "X509SHA256="
	if r.Tokens {
		kind = "JTI="
	}
	lines := bufio.NewScanner(from)
	lines.Buffer(make([]byte, 1<<20), maxAuditLine)
	for lines.Scan() {
		// Decoding takes most of the time, and most lines need none. The first user of a line is who asked.
		line := lines.Bytes()
		_, user, _ := bytes.Cut(line, []byte(`"user":{"username":"`))
		user, _, _ = bytes.Cut(user, []byte(`"`))
		oidc := r.Tokens && !bytes.HasPrefix(user, []byte("system:serviceaccount:")) // their tokens have IDs, too
		if oidc || !bytes.Contains(line, []byte(kind)) || systemUser(string(user)) {
			continue
		}
		if u := credentialUseIn(line); strings.HasPrefix(u.Credential, kind) && !u.Last.Before(r.Since) && !u.own() {
			add(u)
		}
	}
	return lines.Err()
}

// credentialUseIn is empty for a line that is cut off, as the last one may be.
func credentialUseIn(line []byte) CredentialUse {
	var e struct {
		User struct {
			Username string
			Extra    map[string][]string
		}
		SourceIPs                []string
		UserAgent                string
		RequestReceivedTimestamp time.Time
	}
	if json.Unmarshal(line, &e) != nil {
		return CredentialUse{}
	}
	u := CredentialUse{
		Credential: cmp.Or(e.User.Extra[credentialIDKey]...), User: e.User.Username, From: cmp.Or(e.SourceIPs...),
		Program: e.UserAgent[:strings.IndexAny(e.UserAgent+" ", "/ ")],
		First:   e.RequestReceivedTimestamp, Last: e.RequestReceivedTimestamp,
	}
	account, ok := strings.CutPrefix(u.User, "system:serviceaccount:")
	if pod := cmp.Or(e.User.Extra[podNameKey]...); ok && pod != "" {
		namespace, _, _ := strings.Cut(account, ":")
		u.Pod = namespace + "/" + pod
	}
	return u
}

// systemUser says whether a user is a node or a program of the control plane.
func systemUser(name string) bool {
	return strings.HasPrefix(name, "system:node:") || name == "system:apiserver" ||
		name == "system:kube-controller-manager" || name == "system:kube-scheduler"
}

// own says whether it is Kubewright, or a controller of the controller manager.
func (u CredentialUse) own() bool {
	return u.Program == kube.FieldManager || u.Program == "kube-controller-manager" && u.Pod == "" &&
		strings.HasPrefix(u.User, "system:serviceaccount:kube-system:")
}
