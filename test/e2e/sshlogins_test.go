package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/client/ssh/sshtest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestManyLogins logs in to a fleet with a real ssh-agent. The machine m2 stands for all hosts, and m1 is a bastion
// with sshd's default limits.
func TestManyLogins(t *testing.T) {
	h := newSSHHome(t, "logins")
	agent := sshtest.StartAgent(t)
	t.Setenv("SSH_AUTH_SOCK", agent.Socket)
	h.sh(t, "cp "+h.KnownHosts()+" known_hosts; for k in ca user; do ssh-keygen -qt rsa -b 2048 -N '' -f $k; done")
	h.on(t, "m2", "echo '"+h.sh(t, "cat ca.pub")+"' >/etc/ssh/ca")
	const (
		fleet = "MaxStartups 200\nTrustedUserCAKeys /etc/ssh/ca\n"
		proxy = "Host $M2\nProxyCommand ssh -F none -o UserKnownHostsFile=$PWD/known_hosts -W %h:%p admin@$M1"
	)
	h.sshd(t, "m2", fleet)
	target := ssh.Target{Name: "m2", Address: h.sh(t, "echo $M2"), User: "admin"}
	dialer := func(config string, timeout time.Duration) *ssh.Dialer {
		h.write(t, "config", config)
		d, err := ssh.NewDialer(ssh.Config{Home: h.dir, System: h.dir, Timeout: timeout})
		noError(t, err)
		t.Cleanup(d.Close)
		return d
	}
	logIn := func(d *ssh.Dialer, n int) error {
		errs := make([]error, n)
		start := time.Now()
		var all sync.WaitGroup
		for i := range n {
			all.Go(func() {
				var c *ssh.Client
				c, errs[i] = d.Dial(t.Context(), target)
				if errs[i] == nil {
					c.Close()
				}
			})
		}

		all.Wait()
		testlog.Printf(t, "%5.1fs  %d logins", time.Since(start).Seconds(), n)
		return errors.Join(errs...)
	}

	t.Run("renewed certificate", func(t *testing.T) {
		d := dialer("", 0)
		issue := func(validity string) error {
			h.sh(t, "ssh-keygen -qs ca -I user -n admin -V "+validity+" user")
			agent.Add(t, "-D")
			agent.Add(t, filepath.Join(h.dir, ".ssh", "user"))
			return logIn(d, 1)
		}
		noError(t, issue("-1h:+1h"))
		if err := issue("-2h:-1h"); !ssh.FailedBeforeHost(err) || !strings.Contains(fmt.Sprint(err), "(expired ") {
			t.Errorf("with an expired certificate: %v", err)
		}
		noError(t, issue("-1h:+2h"))
	})
	t.Run("ProxyCommand", func(t *testing.T) {
		agent.Add(t, "-D")
		agent.Add(t, h.IdentityFile())
		noError(t, logIn(dialer(proxy, 0), 50))
		if log := h.on(t, "m1", "journalctl -u ssh"); strings.Contains(log, "MaxStartups") ||
			strings.Count(log, "Accepted publickey for admin") < 50 {
			t.Errorf("the bastion did not accept 50 logins without throttling:\n%s", log)
		}
	})
	agent.Add(t, "-c", h.IdentityFile())
	agent.ConfirmWith(t, "sleep 0.7")
	t.Run("touches for ProxyCommand", func(t *testing.T) { noError(t, logIn(dialer(proxy, 5*time.Second), 10)) })
	t.Run("touches outlast sshd's patience", func(t *testing.T) {
		h.sshd(t, "m2", fleet+"LoginGraceTime 15")
		noError(t, logIn(dialer("", 5*time.Second), 30))
	})
}
