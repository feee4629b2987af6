package agent

import (
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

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
	End   = protocol.End
)

// An agent that has lost its client exits after at most the sum of these.
const (
	BeatTimeout = protocol.BeatTimeout
	Grace       = protocol.Grace
)

// Paths on a host.
const (
	Dir            = resource.Dir
	Home           = protocol.Home
	InventoryFile  = protocol.InventoryFile
	HistoryLogFile = protocol.HistoryDir + "/" + protocol.HistoryLog
)
