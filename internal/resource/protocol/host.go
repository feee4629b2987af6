package protocol

import (
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// InventoryFile is the file in which control plane nodes record the cluster's hosts.
const InventoryFile = resource.Dir + "/inventory.json"

// Magic starts the line after which the agent's standard output carries the protocol. The line ends with the session's
// random token, so other output from the host cannot be mistaken for it.
const Magic = "kubewright-agent 1"

// Home is the directory in which the agent binary is cached for the next run, named by its digest. It holds nothing
// else, and a reset may remove it.
const Home = resource.Dir + "/agent"

// UploadPrefix is the name prefix reserved for upload directories. It is followed by the ID of the uploading process
// and the token.
const UploadPrefix = ".kubewright-agent-"

// Grace limits the time that the current resource may keep running after the client has disconnected.
const Grace = 5 * time.Minute
