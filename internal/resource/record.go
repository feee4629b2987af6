package resource

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
)

// maxRecord is the size limit of a record in bytes. The firewall record grows with the number of hosts.
const maxRecord = 64 << 20

// Record is a JSON file below Dir in which a resource stores what it did, if Undo needs more than the state observed
// before the first Apply. Later releases read the file, so its path and the JSON form of T must never change.
type Record[T any] struct {
	Path string
	// IfRemoved tells users the consequence of removing a damaged record: "the host may be rebooted a second time". If
	// it is empty, a damaged record counts as absent. Unless the record is only a cache, list it in package records,
	// so that users are warned.
	IfRemoved string
}

// Read decodes the record. It returns the zero T if there is none. A damaged record is an error if IfRemoved describes
// the consequence of losing it. Otherwise it counts as absent.
func (r Record[T]) Read(env *Env) (T, error) {
	var value, none T
	b, err := ReadUpTo(env, r.Path, maxRecord)
	if errors.Is(err, fs.ErrNotExist) {
		return none, nil
	}
	if err != nil {
		return none, err
	}

	switch err := json.Unmarshal(b, &value); {
	case err == nil:
		return value, nil
	case r.IfRemoved != "":
		return none, fmt.Errorf("reading %s: %w; you can remove the file, but then %s", r.Path, err, r.IfRemoved)
	}
	return none, nil
}

// Write replaces the record atomically. The file is world-readable.
func (r Record[T]) Write(env *Env, value T) error {
	b, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encoding %s: %w", r.Path, err)
	}
	return env.Files.Write(r.Path, Attributes{Mode: 0o644}, bytes.NewReader(b))
}
