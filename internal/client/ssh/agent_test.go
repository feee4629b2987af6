package ssh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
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

	s := newServer(t)
	p := newPerson(t)
	a := sshtest.StartAgent(t)
	_, key := newKey(t, p.file("token"))
	s.allow("root", key)
	a.Add(t, append(flags, p.file("token"))...)
	p.config.Agent = a.Socket
	p.config.Timeout = time.Second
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

// dialAll logs in n times at once, and returns the errors.
func dialAll(t *testing.T, d *Dialer, target Target, n int) []error {
	errs := make([]error, n)
	var logins sync.WaitGroup
	for i := range n {
		logins.Go(func() {
			var c *Client
			c, errs[i] = d.Dial(t.Context(), target)
			if errs[i] == nil {
				c.Close()
			}
		})
	}
	logins.Wait()
	return errs
}

// confirmations makes a script answer the agent's questions, and returns a function that counts them.
func confirmations(t *testing.T, p *person, a *sshtest.Agent, script string) func() int {
	a.ConfirmWith(t, fmt.Sprintf("cd '%s'; echo >>asked; %s", p.file(""), script))
	return func() int {
		asked, _ := os.ReadFile(p.file("asked"))
		return strings.Count(string(asked), "\n")
	}
}

func TestEachLoginNeedsOneTouchHoweverLongTheQueue(t *testing.T) {
	s, p, a := newServerAndAgent(t, "-c")
	asked := confirmations(t, p, a, "sleep 0.2")
	d := p.dialer()
	if d.NeedsTouch() {
		t.Error("a touch is needed before the first login")
	}
	if err := errors.Join(dialAll(t, d, s.target(), 12)...); err != nil || asked() != 12 || !d.NeedsTouch() {
		t.Errorf("12 logins took %d touches, and NeedsTouch is %t: %v", asked(), d.NeedsTouch(), err)
	}
}

func TestMissedTouchIsRequestedAgain(t *testing.T) {
	s, p, a := newServerAndAgent(t, "-c")
	confirmations(t, p, a, "[ -e back ] || { touch back; sleep 1.1; false; }")
	checkConnects(t, p.dialer(), s.target(), "root ran true")
}

func TestAbsentUserFailsAllLoginsTogether(t *testing.T) {
	s, p, a := newServerAndAgent(t, "-c")
	asked := confirmations(t, p, a, "[ -e back ] || { sleep 1.1; false; }")
	d := p.dialer()
	for _, err := range dialAll(t, d, s.target(), 6) {
		if !FailedBeforeHost(err) || !errors.Is(err, errNotConfirmed) {
			t.Errorf("a login without confirmation failed with %v; want %v, before reaching the host",
				err, errNotConfirmed)
		}
	}

	if asked() != maxMissed {
		t.Errorf("the absent user was asked %d times", asked())
	}
	p.write("back", "")
	checkConnects(t, d, s.target(), "root ran true")
}

func TestOnlyTheHostsRefusalIsBlamedOnIt(t *testing.T) {
	s, p, a := newServerAndAgent(t)
	newKey(t, p.file("id_ed25519")) // a key for other hosts
	d := p.dialer()
	checkConnects(t, d, s.target(), "root ran true")
	a.Add(t, "-D")
	checkDialFails(t, d, s.target(), WorkstationFailed, "is gone", "ssh-add -l")
	a.Add(t, "-c", p.file("token"))
	asked := confirmations(t, p, a, "false")
	if checkDialFails(t, d, s.target(), WorkstationFailed, "did not sign"); asked() != 1 {
		t.Errorf("a user who refuses was asked %d times", asked())
	}

	newKey(t, p.file("unrelated"))
	a.Add(t, p.file("token"), p.file("unrelated"))
	checkConnects(t, d, s.target(), "root ran true")
	a.Add(t, "-D")
	a.Add(t, p.file("token"))
	s.locked(func() { clear(s.users) })
	checkDialFails(t, d, s.target(), LoginRefused, "authorized_keys")
	a.Stop()
	checkDialFails(t, d, s.target(), WorkstationFailed, "ssh-agent (dial unix")
}
