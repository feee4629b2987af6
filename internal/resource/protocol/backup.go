package protocol

import "github.com/kubewright/kubewright/internal/client/backup"

// BackupRequest asks a control plane node to run a backup operation, in the same way as its backup timers. It changes
// nothing that steps manage, so it does not need the host's lock.
type BackupRequest struct {
	// Take creates a backup, and Test verifies backups. If no operation is selected, the backup is opened for as long
	// as the call lasts.
	Take bool `json:"take,omitempty"`
	Test bool `json:"test,omitempty"`
	// Occasion is the reason for taking the backup.
	Occasion backup.Occasion `json:"occasion,omitempty"`
	// Name and Place select the backup to test or open. Place is a store, or empty for the host's own directory.
	// Without a name, Test verifies the newest backup in each place.
	Name  string `json:"name,omitempty"`
	Place string `json:"place,omitempty"`
	// Compare is the path of a backup file to compare with the cluster, and Key decrypts it (see backup.FileKey).
	Compare string `json:"compare,omitempty"`
	Key     []byte `json:"key,omitempty"`
	// By identifies the user who opens a backup.
	By Holder `json:"by,omitzero"`
}

// BackupReply is a progress message or the result of a backup operation.
type BackupReply struct {
	// Said is a progress message.
	Said string `json:"said,omitempty"`
	// Info describes the backup that was taken.
	Info *backup.Info `json:"info,omitempty"`
	// Uncopied explains why the new backup could not be copied to a store.
	Uncopied string `json:"uncopied,omitempty"`
	// Inconsistency describes the etcd members whose data differs.
	Inconsistency string `json:"inconsistency,omitempty"`
	// Past gives access to the opened backup.
	Past *OpenBackup `json:"past,omitempty"`
	// Bad explains why a tested backup cannot be restored.
	Bad string `json:"bad,omitempty"`
	// Difference is the result of Compare.
	Difference *backup.Difference `json:"difference,omitempty"`
}

// OpenBackup describes a temporary API server that serves a backup on the loopback interface of a control plane node.
type OpenBackup struct {
	// Server is the address of the API server, for example "127.0.0.1:40123".
	Server string `json:"server"`
	// Credentials are valid only for that API server. The workstation builds the kubeconfig itself, because a
	// kubeconfig from a host could name a program for kubectl to run.
	Credentials backup.Credentials `json:"credentials"`
}

// BackupFileRequest asks a host for a backup file.
type BackupFileRequest struct {
	Name string `json:"name"`
	// Directory contains the backup. A reinstalled host may have backups, but no settings that name it.
	Directory backup.Directory `json:"directory"`
}
