package e2e

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestAuthorize installs a key using a password, with the SSH method "password" on m1 and "keyboard-interactive" on m2.
func TestAuthorize(t *testing.T) {
	h := newSSHHome(t, "authorize")
	h.sshd(t, "m1", "PasswordAuthentication yes\nKbdInteractiveAuthentication no")
	h.sshd(t, "m2", "PasswordAuthentication no\nKbdInteractiveAuthentication yes")
	h.write(t, "config", "UserKnownHostsFile $PWD/known_hosts\nHost db_1\nHostName $M2")
	hosts := func(list string) {
		h.write(t, "cluster.yaml", "apiVersion: "+v1alpha1.APIVersion+"\nkind: Cluster\nname: c\nssh: {user: ops}\n"+
			"hosts:\n- {name: m2, address: db_1, roles: [control-plane, etcd, worker]"+list)
	}
	expect := func(code int, want string, args ...string) {
		t.Helper()
		o := run(t, "env", h.command(append([]string{kubewright}, args...)...)...)
		testlog.Printf(t, "%q\n%s%s", args, o.stderr, o.stdout)
		if o.code != code || !strings.Contains(o.stdout+o.stderr, want) {
			t.Errorf("exit code %d; expected %d and %q", o.code, code, want)
		}
	}
	equal := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
	const right = "--password-command=echo $KUBEWRIGHT_USER@$KUBEWRIGHT_HOST >>asked; echo ops"
	const keys = "/home/ops/.ssh/authorized_keys"

	hosts(", ssh: {bastion: ops@$M1}}")
	expect(1, "no key to install", "authorize", right, "--accept-new-host-keys")
	key := h.sh(t, "rm known_hosts; ssh-keygen -qt ed25519 -N '' -C kubewright -f id_ed25519; cat id_ed25519.pub")
	expect(1, "host key unknown", "authorize", right)
	h.write(t, "known_hosts", "$M1 "+key)
	expect(1, "host key changed", "authorize", right, "--accept-new-host-keys")
	h.sh(t, "rm known_hosts; test ! -e asked")
	expect(1, `"kubewright authorize"`, "status", "--accept-new-host-keys")
	expect(1, "use --password-command", "authorize")
	expect(1, "printed nothing", "authorize", "--password-command=true")
	expect(1, "the password was rejected", "authorize", "--password-command=echo wrong")

	// m1 has no ~/.ssh. m2 has a world-writable authorized_keys whose last line is a comment without a newline.
	h.on(t, "m1", "rm -r ~ops/.ssh")
	h.on(t, "m2", "printf '# "+key+"' >"+keys+"; chmod -R 777 ~ops/.ssh; cd /usr/sbin; "+
		`printf '#!/bin/sh\necho "$@" >/tmp/labelled' >restorecon; chmod 755 restorecon`)
	expect(0, "m2: installed key SHA256:", "authorize", right, "--accept-new-host-keys")
	expect(0, "m2: already accepts a key", "authorize", right)
	equal(h.sh(t, "cat asked"), h.sh(t, "echo ops@$M1; echo ops@m2"))
	const look = "stat -c '%a %U' ~ops/.ssh " + keys + "; cat " + keys
	equal(h.on(t, "m1", look), "700 ops\n600 ops\n"+key)
	equal(h.on(t, "m2", look), "700 ops\n600 ops\n# "+key+"\n"+key)
	equal(h.on(t, "m2", "cat /tmp/labelled"), "-F .ssh .ssh/authorized_keys")
	equal(h.sh(t, "ssh -F config -i id_ed25519 -oBatchMode=yes ops@db_1 hostname"), "m2")
	expect(0, "address: db_1", "init", "-", "--look", "--hosts=db_1", "--user=ops", "--sudo-password-command=echo ops")

	// On a terminal, there is one password prompt for both hosts, and another after a typo.
	hosts("}\n- {name: m1, address: $M1, roles: [worker]}")
	h.on(t, "m1", "rm "+keys)
	h.on(t, "m2", "rm "+keys)
	o := runWith(t, "typo\nops\n", "env", h.command("TERM=xterm", "script", "-qec",
		"stty cols 120 rows 40; "+kubewright+" authorize", "/dev/null")...)
	testlog.Printf(t, "%q", o.stdout)
	if o.code != 0 || strings.Count(o.stdout, "Password for") != 2 || strings.Count(o.stdout, "installed key") != 2 {
		t.Errorf("on a terminal: exit code %d", o.code)
	}

	// A key with restrictions in authorized_keys keeps them.
	restricted := `from="192.0.2.1" ` + key
	h.on(t, "m2", "echo '"+restricted+"' >"+keys)
	expect(1, "the key was added to ~ops/.ssh/authorized_keys, but", "authorize", right, "-ojson")
	equal(h.on(t, "m2", "cat "+keys), restricted)

	h.sshd(t, "m2", "PasswordAuthentication yes\nKbdInteractiveAuthentication yes")
	expect(1, "the password was rejected", "authorize", "--password-command=echo wrong")
	equal(h.on(t, "m2", "journalctl --sync; journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID ssh) | "+
		"grep -cE 'PAM: Authentication failure|Failed password' || true"), "1")
	h.on(t, "m2", "chage -d 0 ops")
	expect(1, "for more than a password", "authorize", right)
	h.sshd(t, "m2", "PasswordAuthentication no\nKbdInteractiveAuthentication no")
	expect(1, "does not accept passwords", "authorize", right)
}
