package ssh

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/ssh/sshtest"
)

// newServerAndAgent returns a server, and a user whose key for it is available only from a real ssh-agent. The flags
// are those of ssh-add.
func newServerAndAgent(t *testing.T, flags ...string) (*server, *person, *sshtest.Agent) {
	t.Helper()
	if _, err := exec.LookPath("ssh-agent"); err != nil {
		t.Skip("needs OpenSSH")
	}
	s, p, a := newServer(t), newPerson(t), sshtest.StartAgent(t)
	_, key := newKey(t, p.file("token"))
	s.allow("root", key)
	a.Add(t, append(flags, p.file("token"))...)
	p.config.Agent, p.config.Timeout = a.Socket, time.Second
	return s, p, a
}

func TestAgentWorksAfterBeingIdle(t *testing.T) {
	s, p, _ := newServerAndAgent(t)
	p.config.FirstContact = func(context.Context, FirstContact) (bool, error) {
		time.Sleep(p.config.Timeout * 3 / 2) // the user compares the fingerprint
		return true, nil
	}
	checkConnects(t, p.dialer(), s.target(), "root ran true")
}
