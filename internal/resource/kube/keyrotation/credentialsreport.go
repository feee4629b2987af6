package keyrotation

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

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	credentialIDKey = "authentication.kubernetes.io/credential-id"
	podNameKey      = "authentication.kubernetes.io/pod-name"
	// maxAuditLine is the size limit of an audit log line in bytes. An audit policy may record entire lists of objects.
	maxAuditLine = 256 << 20
)

// CredentialsReport searches a control plane node's audit log for the client certificates or tokens that were used,
// except those of nodes, the control plane and Kubewright. Its result is a list of CredentialUse. It cannot see
// requests that the audit policy omits, or tokens from Secrets, which have no ID.
type CredentialsReport struct {
	// AuditLog is the path of the current file.
	AuditLog string    `json:"auditLog"`
	Since    time.Time `json:"since"`
	// Tokens selects tokens instead of certificates.
	Tokens bool `json:"tokens,omitempty"`
}

// CredentialUse records the use of one credential by one program.
type CredentialUse struct {
	// Credential is "X509SHA256=…" or "JTI=…".
	Credential string `json:"credential"`
	User       string `json:"user"`
	// Program is the first word of the user agent: "kubectl".
	Program string `json:"program,omitempty"`
	// Pod is the Pod to which a token is bound: "namespace/name".
	Pod string `json:"pod,omitempty"`
	// From is the source IP of the last request.
	From string `json:"from,omitempty"`
	// First and Last are the times of the first and the last request.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// ID is named after the kind of credential.
func (r CredentialsReport) ID() resource.ID {
	if r.Tokens {
		return resource.ID{Kind: "credentials-used", Name: "tokens"}
	}
	return resource.ID{Kind: "credentials-used", Name: "certificates"}
}

// Look reads the current and the rotated audit logs. It returns one CredentialUse for each credential and program,
// sorted by user, program and credential.
func (r CredentialsReport) Look(ctx context.Context, env *resource.Env) ([]CredentialUse, error) {
	uses := []CredentialUse{}
	index := map[[2]string]int{} // positions in uses
	// add merges one request into uses.
	add := func(u CredentialUse) {
		key := [2]string{u.Credential, u.Program}
		switch i, known := index[key]; {
		case !known:
			index[key] = len(uses)
			uses = append(uses, u)
		case u.First.Before(uses[i].First):
			uses[i].First = u.First
		case u.Last.After(uses[i].Last):
			uses[i].Last = u.Last
			uses[i].From = u.From
		}
	}
	// Read the current file first. If it is rotated meanwhile, it is read twice instead of being missed.
	if err := r.scanAuditLog(ctx, env, r.AuditLog, add); err != nil {
		return nil, fmt.Errorf("reading the audit log %s: %w", r.AuditLog, err)
	}

	dir := path.Dir(r.AuditLog)
	base := path.Base(r.AuditLog)
	names, err := env.Files.List(dir)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		// The name of a rotated file contains the rotation time in UTC: audit-2026-01-02T15-04-05.000.log.
		stamp, isRotatedLog := strings.CutPrefix(name, strings.TrimSuffix(base, path.Ext(base))+"-")
		stamp = strings.TrimSuffix(strings.TrimSuffix(stamp, ".gz"), path.Ext(base))
		rotatedAt, err := time.Parse("2006-01-02T15-04-05.000", stamp)
		if !isRotatedLog || err != nil || rotatedAt.Before(r.Since) {
			continue
		}
		if err := r.scanAuditLog(ctx, env, path.Join(dir, name), add); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("reading the audit log %s: %w", path.Join(dir, name), err)
		}
	}

	slices.SortFunc(uses, func(a, b CredentialUse) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Program, b.Program),
			cmp.Compare(a.Credential, b.Credential))
	})
	return uses, nil
}

// scanAuditLog calls add for each request in an audit log file that is not older than r.Since, and that used a service
// account token (if r.Tokens is set) or a client certificate (otherwise). It skips the requests of nodes, the control
// plane and Kubewright.
func (r CredentialsReport) scanAuditLog(ctx context.Context, env *resource.Env, file string,
	add func(CredentialUse)) error {
	f, err := env.Files.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	reader := resource.Interruptible(ctx, f)
	if path.Ext(file) == ".gz" {
		if reader, err = gzip.NewReader(reader); err != nil {
			return err
		}
	}

	// The API server logs the ID of the credential, whose prefix shows its kind.
	idPrefix := "X509SHA256="
	if r.Tokens {
		idPrefix = "JTI="
	}

	lines := bufio.NewScanner(reader)
	lines.Buffer(make([]byte, 1<<20), maxAuditLine)
	for lines.Scan() {
		// Decoding dominates the cost, so filter lines first. The first "user" in a line is the requester.
		line := lines.Bytes()
		_, user, _ := bytes.Cut(line, []byte(`"user":{"username":"`))
		user, _, _ = bytes.Cut(user, []byte(`"`))
		oidc := r.Tokens && !bytes.HasPrefix(user, []byte("system:serviceaccount:")) // OIDC tokens also have IDs
		if oidc || !bytes.Contains(line, []byte(idPrefix)) || systemUser(string(user)) {
			continue
		}

		use := credentialUseIn(line)
		if strings.HasPrefix(use.Credential, idPrefix) && !use.Last.Before(r.Since) && !use.isInternal() {
			add(use)
		}
	}
	return lines.Err()
}

// credentialUseIn parses an audit log line. It returns the zero value for a truncated line, which the last line may be.
func credentialUseIn(line []byte) CredentialUse {
	var event struct {
		User struct {
			Username string
			Extra    map[string][]string
		}
		SourceIPs                []string
		UserAgent                string
		RequestReceivedTimestamp time.Time
	}
	if json.Unmarshal(line, &event) != nil {
		return CredentialUse{}
	}

	// The program is "kubectl" in "kubectl/v1.30.1 (linux/amd64)".
	program := event.UserAgent[:strings.IndexAny(event.UserAgent+" ", "/ ")]

	// cmp.Or picks the first value of a list that may be empty.
	u := CredentialUse{
		Credential: cmp.Or(event.User.Extra[credentialIDKey]...), User: event.User.Username,
		From: cmp.Or(event.SourceIPs...), Program: program,
		First: event.RequestReceivedTimestamp, Last: event.RequestReceivedTimestamp,
	}

	account, isServiceAccount := strings.CutPrefix(u.User, "system:serviceaccount:")
	if pod := cmp.Or(event.User.Extra[podNameKey]...); isServiceAccount && pod != "" {
		namespace, _, _ := strings.Cut(account, ":")
		u.Pod = namespace + "/" + pod
	}
	return u
}

// systemUser reports whether a user is a node or a control plane component.
func systemUser(name string) bool {
	return strings.HasPrefix(name, "system:node:") || name == "system:apiserver" ||
		name == "system:kube-controller-manager" || name == "system:kube-scheduler"
}

// isInternal reports whether the client is Kubewright or a controller in kube-controller-manager.
func (u CredentialUse) isInternal() bool {
	return u.Program == kube.FieldManager || (u.Program == "kube-controller-manager" && u.Pod == "" &&
		strings.HasPrefix(u.User, "system:serviceaccount:kube-system:"))
}
