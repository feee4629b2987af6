package cli

import (
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/fleet"
)

// dependencies holds the parts of the program that depend on its build, or that tests replace.
type dependencies struct {
	components Components
	// goos is the workstation's operating system, as in runtime.GOOS. If it is empty, commands behave as on Linux.
	goos string
	// agents holds the executables that run on hosts, one for each platform.
	agents *agent.Binaries
	// connect opens the connection to a host's agent. If it is nil, commands connect over SSH.
	connect fleet.Connect
	// endsOfLife returns the end of life of each minor version of Kubernetes. If it is nil, status does not warn about
	// them, so that the results of tests do not depend on the date.
	endsOfLife func() (map[string]time.Time, error)
}
