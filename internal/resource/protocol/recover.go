package protocol

import "github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"

// RecoverRequest is the first message of a Recover call. The agent opens the backup and replies with a preview. It
// creates the objects only if it then receives a RecoverConfirmation.
type RecoverRequest struct {
	// Name and Place select the backup. Place is a store, or empty for the host's own directory.
	Name   string                 `json:"name"`
	Place  string                 `json:"place,omitempty"`
	Wanted objectrecovery.Request `json:"wanted"`
	// By identifies the user.
	By Holder `json:"by,omitzero"`
}

// RecoverConfirmation accepts the preview. To decline, the client ends its side of the stream instead.
type RecoverConfirmation struct{}

// RecoverReply has one of its fields set.
type RecoverReply struct {
	// Said is a progress message.
	Said    string                 `json:"said,omitempty"`
	Preview *objectrecovery.Report `json:"preview,omitempty"`
	// Missing replaces the preview if the backup lacks the object.
	Missing *objectrecovery.MissingError `json:"missing,omitempty"`
	// Outcome is sent even if the call then fails.
	Outcome *objectrecovery.Report `json:"outcome,omitempty"`
}
