package rotation

import "slices"

// BackupKey is the path of the cluster's key for its backups.
const BackupKey = "/etc/kubernetes/backup.key"

// ReplacesBackupKey reports whether any of the moves comes with a new backup key.
func ReplacesBackupKey(moves []Move) bool {
	return slices.ContainsFunc(moves, func(m Move) bool { return m.NewBackupKey })
}

// WithBackupKey returns the record in which the content of the file BackupKey changes from old to next. Call it on the
// result of Advance, so that no host ever has the other new keys without the new backup key. Hosts need not agree on
// this key to communicate, so it has no stages.
func (r Record) WithBackupKey(old, next []byte) (Record, error) {
	changed := r.successor()
	changed.Serial = r.Serial
	for _, content := range [][]byte{old, next} { // the digest of old becomes a former one, which hosts may replace
		changed.BackupKey = string(content)
		if err := changed.updateDigests(); err != nil {
			return Record{}, err
		}
	}
	return changed, nil
}
