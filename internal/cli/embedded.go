package cli

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/agent"
)

// embeddedAgentKey is the context key for the content of the agent's executable.
type embeddedAgentKey struct{}

// embeddedAgent returns the content of the agent's executable, or "" if the program was built without it.
func embeddedAgent(ctx context.Context) string {
	content, _ := ctx.Value(embeddedAgentKey{}).(string)
	return content
}

// openAgent returns the binary to run on hosts: the embedded agent, or else the running program.
func openAgent(ctx context.Context) (*agent.Binary, error) {
	if content := embeddedAgent(ctx); content != "" {
		return agent.NewBinary(content)
	}
	return agent.OpenBinary("")
}
