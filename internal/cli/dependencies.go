package cli

import (
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/engine/fleet"
)

// dependencies holds the parts of the program that depend on its build, or that tests replace.
type dependencies struct {
	components Components
	// agent is the content of the agent's executable, or "" if the program was built without it.
	agent string
	// connect opens the connection to a host's agent. If it is nil, commands connect over SSH.
	connect fleet.Connect
}

// openAgent returns the binary to run on hosts: the embedded agent, or else the running program.
func (d dependencies) openAgent() (*agent.Binary, error) {
	if d.agent != "" {
		return agent.NewBinary(d.agent)
	}
	return agent.OpenBinary("")
}
