package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/client/ssh/sshtest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// sshHome is a home directory, with two machines to connect to.
type sshHome struct {
	fixture
	dir string
	env []string // for scripts: HOME, the addresses M1 and M2, and KEY, a key that the machines accept
}

func newSSHHome(t *testing.T, name string) sshHome {
	h := sshHome{fixture: newFixture(t, name), dir: t.TempDir()}
	h.machines(t, "up", "--count", "2")
	list, err := h.List()
	if err != nil {
		t.Fatal(err)
	}
	h.env = []string{"HOME=" + h.dir, "SSH_AUTH_SOCK=", "M1=" + list[0].Address.String(),
		"M2=" + list[1].Address.String(), "KEY=" + filepath.Join(filepath.Dir(h.SSHConfig()), "id_ed25519")}
	if err := os.Mkdir(filepath.Join(h.dir, ".ssh"), 0o700); err != nil {
		t.Fatal(err)
	}
	return h
}

// command returns the env(1) arguments that run a program in ~/.ssh.
func (h sshHome) command(args ...string) []string {
	return append(append([]string{"-C", filepath.Join(h.dir, ".ssh")}, h.env...), args...)
}

func (h sshHome) sh(t *testing.T, script string) string {
	t.Helper()
	return strings.TrimSpace(must(t, "env", h.command("sh", "-ec", script)...))
}

// write writes a file in ~/.ssh through a here-document, so shell substitutions are expanded.
func (h sshHome) write(t *testing.T, file, content string) {
	t.Helper()
	h.sh(t, "cat >"+file+" <<END\n"+content+"\nEND")
}

// sshd restarts a machine's sshd with the given settings.
func (h sshHome) sshd(t *testing.T, machine, settings string) {
	t.Helper()
	h.on(t, machine, "echo '"+settings+"' >/etc/ssh/sshd_config.d/00-test.conf && systemctl reset-failed ssh && "+
		"systemctl restart ssh")
}

// TestLikeSSH gives the same configuration to ssh and to Kubewright. A real sshd must accept both or neither.
func TestLikeSSH(t *testing.T) {
	h := newSSHHome(t, "likessh")
	for _, m := range []string{"m1", "m2"} {
		h.write(t, m+".pub", h.on(t, m, "ssh-keygen -qA >&2; ssh-keygen -yf /etc/ssh/ssh_host_ed25519_key"))
	}
	h.write(t, "m2rsa.pub", h.on(t, "m2", "cat /etc/ssh/ssh_host_rsa_key.pub"))
	noError(t, os.Symlink(sshtest.StartAgent(t).Socket, filepath.Join(h.dir, "agent")))
	h.sh(t, `for k in ca user apart old held 1 2 3 4 5 6; do ssh-keygen -qt ed25519 -N '' -f $k; done
		ssh-keygen -qt rsa -b 2048 -N '' -f rsa; ssh-keygen -qt ed25519 -a 1 -N sesame -f locked
		ssh-keygen -qs ca -I u -n root user apart held rsa locked; mv apart-cert.pub elsewhere
		ssh-keygen -qs ca -I u -n root -V -2d:-1d old; ssh-keygen -qs ca -I h -h -n $M1,named m1.pub
		SSH_AUTH_SOCK=~/agent ssh-add 1 2 3 4 5 6 held; rm held held-cert.pub
		ssh-keygen -qkf krl m1.pub; cp $KEY root@$M1
		printf '#!/bin/sh\necho sesame' >askpass; chmod +x askpass`)
	h.on(t, "m1", "cd /etc/ssh; echo '"+h.sh(t, "cat ca.pub")+"' >ca; echo '"+h.sh(t, "cat m1-cert.pub")+"' >cert")
	h.sshd(t, "m1", "TrustedUserCAKeys /etc/ssh/ca\nHostCertificate /etc/ssh/cert\nPort 22\nPort 2222")
	h.sshd(t, "m2", "HostKey /etc/ssh/ssh_host_rsa_key\nHostKey /etc/ssh/ssh_host_ed25519_key")

	const (
		key, file, held = "IdentityFile $KEY\n", "IdentityFile $PWD/", "IdentityAgent $HOME/agent\n"
		m1, m2, ca      = "$M1 $(cat m1.pub)\n", "$M2 $(cat m2.pub)\n", "@cert-authority * $(cat ca.pub)\n"
		toM2, unknown   = "Host db_1\nHostName $M2\n", "host key unknown"
	)
	for _, c := range []struct{ name, config, known, system, fails string }{
		{"Match exec", key + "Match exec true\nUser admin\nMatch final user admin\nPort 2222", m1, "", ""},
		{"tokens", file + "%r@%h", m1, "", ""},
		{"IdentityFile none", "IdentityFile none", m1, "", "no keys were found"},
		{"user certificate", file + "user", m1, "", ""},
		{"RSA certificate", file + "rsa", m1, "", ""},
		{"certificate of a locked key", file + "locked", m1, "", ""},
		{"CertificateFile", file + "apart\nCertificateFile $PWD/elsewhere", m1, "", ""},
		{"no certificate", file + "apart", m1, "", "kubewright authorize"},
		{"expired certificate", file + "old", m1, "", "(expired "},
		{"too many keys", held + "IdentityFile none", m1, "", "too many authentication failures"},
		{"host certificate", key, ca, "", ""},
		{"host certificate on a port", key + "Port 2222", "", "@cert-authority $M1 $(cat ca.pub)", ""},
		{"host certificate of an alias", key + "HostKeyAlias named\nPort 2222", ca, "", ""},
		{"host certificate before an old key", key, ca + "$M1 $(cat m2.pub)", "", ""},
		{"other principal", key + "HostKeyAlias x", ca, "", "certificate was not accepted"},
		{"other principal, known key", key + "HostKeyAlias x", ca + "x $(cat m1.pub)", "", ""},
		{"other CA", key, "@cert-authority * $(cat 1.pub)", "", unknown},
		{"CA of other hosts", key, "@cert-authority *,!$M1 $(cat ca.pub)", "", unknown},
		{"CA, plain key", key + toM2, ca + m2, "", ""},
		{"CA, RSA key", key + toM2, ca + "$M2 $(cat m2rsa.pub)", "", ""},
		{"CA, new host", key + toM2, ca, "", unknown},
		{"changed", key + "StrictHostKeyChecking accept-new", "$M1 $(cat m2.pub)", "", "key differs from the one in"},
		{"revoked by the system", key, m1, "@revoked * $(cat m1.pub)", "revoked"},
		{"revoked key in a certificate", key, ca, "@revoked * $(cat m1.pub)", "revoked"},
		{"revoked CA", key, m1, "@revoked * $(cat ca.pub)", "revoked"},
		{"RevokedHostKeys", key + "RevokedHostKeys $PWD/m1.pub", m1, "", "revoked"},
		{"in a KRL", key + "RevokedHostKeys $PWD/krl", m1, "", "revoked"},
		{"not in a KRL", key + "RevokedHostKeys $PWD/krl\n" + toM2, m2, "", ""},
		{"damaged lines", key, "[fd00::99] $(cat m2.pub)\nwhat\n$M1 ssh-ed25519 AAAA\n" + m1, "", ""},
		{"another key without the port", key + "Port 2222", "$M1 $(cat m2.pub)", "", unknown},
		{"ProxyJump", key + toM2 + "ProxyJump admin@$M1\nProxyCommand false", ca + m2, "", ""},
		{"ProxyCommand", key + toM2 + "ProxyCommand ssh -F $PWD/config -W %h:%p $M1", m1 + m2, "", ""},
		{"hashed", key + "HashKnownHosts yes\nStrictHostKeyChecking accept-new\nPort 2222", "", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			h.write(t, "config", c.config+"\nHost *\nHostName $M1\nUserKnownHostsFile $PWD/mine\nUpdateHostKeys no")
			h.write(t, "mine", c.known)
			h.write(t, "ssh_known_hosts", c.system)
			ours, err := h.whoAndWhere(t, ssh.Target{Name: "db", Address: "db_1"})
			if (err == nil) != (c.fails == "") || (err != nil && !strings.Contains(err.Error(), c.fails)) {
				t.Errorf("expected the error %q: %v", c.fails, err)
			}

			theirs := run(t, "env", h.command("SSH_ASKPASS=./askpass", "SSH_ASKPASS_REQUIRE=force", "ssh", "-Fconfig",
				"-oGlobalKnownHostsFile=ssh_known_hosts", "-oStrictHostKeyChecking=yes",
				"-oPreferredAuthentications=publickey", "db_1", whoAndWhere)...)
			if ours != theirs.stdout {
				t.Errorf("got %q, %v; ssh got %+v", ours, err, theirs)
			}
		})
	}
	if known := h.sh(t, "cat mine"); !strings.HasPrefix(known, "|1|") {
		t.Errorf("the new host is not hashed: %s", known)
	}

	// The cluster file's key must be tried before the agent's many keys, both when the agent holds its certificate and
	// at a bastion.
	h.write(t, "config", held)
	h.write(t, "known_hosts", m1+m2)
	h.sh(t, "ssh-keygen -Hf known_hosts")
	for _, target := range []ssh.Target{{Address: h.sh(t, "echo $M1"), Key: "~/.ssh/held.pub"},
		{Address: h.sh(t, "echo $M2"), Key: h.sh(t, "echo $KEY"), Bastion: h.sh(t, "echo admin@$M1")}} {
		if _, err := h.whoAndWhere(t, target); err != nil {
			t.Error(err)
		}
	}
}

const whoAndWhere = "id -un; echo $SSH_CONNECTION | cut -d' ' -f1,3,4"

func (h sshHome) whoAndWhere(t *testing.T, target ssh.Target) (string, error) {
	d, err := ssh.NewDialer(ssh.Config{Home: h.dir, System: filepath.Join(h.dir, ".ssh"), Agent: ssh.NoAgent,
		Passphrase: func(context.Context, string) ([]byte, error) { return []byte("sesame"), nil },
		Notice:     func(m string) { testlog.Print(t, m) }})
	if err != nil {
		return "", err
	}
	defer d.Close()

	c, err := d.Dial(t.Context(), target)
	if err != nil {
		return "", err
	}
	defer c.Close()

	out, err := c.Run(t.Context(), whoAndWhere, nil)
	return string(out.Stdout), err
}
