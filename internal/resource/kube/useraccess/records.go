// Package useraccess stores the records of users' credentials on a host, and manages their role bindings. Package
// access decides what to store and delete.
//
// Its requests are reports, although some write, because reports need no host lock: granting or ending someone's access
// must not wait for a running apply.
package useraccess

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/resource"
)

// RecordsFile holds the records on each control plane node. Backups must not contain it, because an outdated copy
// would vouch for credentials that were revoked since.
const RecordsFile = resource.Dir + "/credentials.json"

// lockFile serializes the writers of RecordsFile.
const lockFile = resource.Dir + "/credentials.lock"

// RecordsReport reads a host's records. Its result is a Records.
type RecordsReport struct{}

// Records is a host's copy of the records.
type Records struct {
	Credentials []access.Credential `json:"credentials,omitempty"`
	// Damaged is true if the file is invalid. Credentials is then empty.
	Damaged bool `json:"damaged,omitempty"`
}

// ID is the same on every host.
func (RecordsReport) ID() resource.ID { return resource.ID{Kind: "credential-records", Name: "host"} }

// Look returns no records if the file does not exist.
func (RecordsReport) Look(_ context.Context, env *resource.Env) (Records, error) {
	records, _, err := read(env)
	return records, err
}

// read returns the records, and the content of their file.
func read(env *resource.Env) (Records, []byte, error) {
	content, err := resource.ReadUpTo(env, RecordsFile, int64(limited.Records))
	if errors.Is(err, fs.ErrNotExist) {
		return Records{}, nil, nil
	}
	if err != nil {
		return Records{}, nil, fmt.Errorf("reading the records of credentials: %w", err)
	}
	credentials, invalid := access.Parse(content)
	return Records{Credentials: credentials, Damaged: invalid != nil}, content, nil
}

// Store merges records into a host's file, and drops those that have expired. It replaces a damaged file.
type Store struct {
	Credentials []access.Credential `json:"credentials"`
	Now         time.Time           `json:"now"`
}

// ID is the same on every host.
func (Store) ID() resource.ID { return resource.ID{Kind: "store-credentials", Name: "host"} }

// Look writes the file only if its content changes.
func (s Store) Look(ctx context.Context, env *resource.Env) (struct{}, error) {
	unlock, err := env.Files.Lock(ctx, lockFile)
	if err != nil {
		return struct{}{}, fmt.Errorf("locking the records of credentials: %w", err)
	}
	defer unlock()

	stored, oldContent, err := read(env)
	if err != nil {
		return struct{}{}, err
	}
	merged := slices.DeleteFunc(access.Merge(stored.Credentials, s.Credentials),
		func(c access.Credential) bool { return c.ExpiredAt(s.Now) })
	content, err := json.Marshal(access.File{Credentials: merged})
	if err != nil || bytes.Equal(content, oldContent) {
		return struct{}{}, err
	}
	return struct{}{}, env.Files.Write(RecordsFile, resource.Attributes{Mode: 0o600}, bytes.NewReader(content))
}
