package agent

import "github.com/kubewright/kubewright/internal/resource/protocol"

// The types of the protocol that appear in the client's methods.
type (
	Holder     = protocol.Holder
	Progress   = protocol.Progress
	OpenBackup = protocol.OpenBackup
)

// The phases of Progress.
const (
	Begin = protocol.Begin
	At    = protocol.At
	Warn  = protocol.Warn
	End   = protocol.End
)
