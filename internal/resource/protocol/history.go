package protocol

import (
	"time"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/resource"
)

// HistoryDir holds the cluster's history on control plane and etcd hosts.
const HistoryDir = resource.Dir + "/history"

// The files in HistoryDir, besides the cluster files.
const (
	HistoryLog     = "log.json"
	HistoryLastRun = "last-run.json"
	HistoryActions = "actions.json"
)

// The paths of the log and of the list of actions on a host.
const (
	HistoryLogFile     = HistoryDir + "/" + HistoryLog
	HistoryActionsFile = HistoryDir + "/" + HistoryActions
)

// ReadHistoryRequest asks for files in HistoryDir. The last applied cluster file counts as one of them.
type ReadHistoryRequest struct {
	Names []string `json:"names"`
}

// ReadHistoryReply describes a host's copy of the history.
type ReadHistoryReply struct {
	// Files holds the requested files that exist, by name.
	Files map[string][]byte `json:"files,omitempty"`
	// Names lists HistoryDir.
	Names []string `json:"names,omitempty"`
	// Applied is the history.FileName of the last applied cluster file, if there is one, and AppliedAt its time.
	Applied   string    `json:"applied,omitempty"`
	AppliedAt time.Time `json:"appliedAt,omitzero"`
	// Unreadable holds the errors for files that exist but cannot be read.
	Unreadable []string `json:"unreadable,omitempty"`
}

// WriteHistoryRequest replaces a file in HistoryDir, or removes it if Content is empty.
type WriteHistoryRequest struct {
	Name    string `json:"name"`
	Content []byte `json:"content,omitempty"`
}

// WriteHistoryReply confirms a WriteHistoryRequest.
type WriteHistoryReply struct{}

// RecordActionsRequest adds actions to a host's copy of the history.
type RecordActionsRequest struct {
	// Cluster is the name in the cluster file. A host of another cluster refuses the request.
	Cluster string          `json:"cluster"`
	Actions history.Actions `json:"actions"`
}

// RecordActionsReply answers a RecordActionsRequest.
type RecordActionsReply struct {
	// Stored is false if the host belongs to no cluster.
	Stored bool `json:"stored,omitempty"`
}
