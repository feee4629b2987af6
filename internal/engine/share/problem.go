package share

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// problem is a reason for a host to use the workstation. The zero value means that there is none.
type problem struct {
	fault protocol.Fault
	text  string
}

// notListening is the fault of a host that cannot serve others.
const notListening protocol.Fault = "not listening"

const turnOff = "set hostPreparation.shareBundle: false"

func listenProblem(m *member, err error) problem {
	return problem{notListening, fmt.Sprintf("%s cannot serve other hosts: %v", m.host.Name(), err)}
}

func storeProblem(m *member, r protocol.CacheReply) problem {
	return problem{r.Fault, fmt.Sprintf("%s cannot keep a copy: %s", m.host.Name(), r.Message)}
}

func fetchProblem(m, source *member, r protocol.CacheReply) problem {
	if r.Fault == protocol.Unreachable {
		return problem{r.Fault, fmt.Sprintf("%s cannot connect to %s: %s. Allow %d/tcp between hosts, or %s",
			m.host.Name(), source.host.Name(), r.Message, source.address.Port(), turnOff)}
	}
	return problem{protocol.BadTransfer, fmt.Sprintf("the transfer from %s to %s failed: %s", source.host.Name(),
		m.host.Name(), r.Message)}
}
