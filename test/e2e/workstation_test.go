package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/kubewright/kubewright/internal/client/ssh/sshtest"
)

// workstation is an operator's computer. It has what ordinary computers have and programs tend to forget: the SSH key
// is only in ssh-agent, the home directory has a space, and a proxy, a locale, a time zone, a strict umask and another
// cluster's KUBECONFIG are set.
type workstation struct {
	// dir holds the cluster file.
	home, dir string
	agent     *sshtest.Agent
	env       []string
}

// otherKubeconfig selects a cluster that no command may use or drop.
const otherKubeconfig = `apiVersion: v1
kind: Config
current-context: other
contexts: [{name: other, context: {cluster: other, user: other, namespace: other}}]
clusters: [{name: other, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: other, user: {token: other}}]
`

// newWorkstation sets up a home directory, and starts an ssh-agent that holds the given key.
func newWorkstation(t testing.TB, home, dir, key string) workstation {
	t.Helper()
	w := workstation{home: home, dir: dir, agent: sshtest.StartAgent(t)}
	w.agent.Add(t, key)
	for _, d := range []string{dir, filepath.Join(home, ".ssh"), filepath.Join(home, ".kube")} {
		noError(t, os.MkdirAll(d, 0o700))
	}
	kubeconfig := filepath.Join(home, ".kube", "config")
	noError(t, os.WriteFile(kubeconfig, []byte(otherKubeconfig), 0o600))

	// Like a company's proxy, this one reaches no internal address.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "the workstation's proxy does not reach "+r.Host, http.StatusBadGateway)
	}))
	t.Cleanup(proxy.Close)
	w.env = []string{"SSH_AUTH_SOCK=" + w.agent.Socket, "KUBECONFIG=" + kubeconfig, "LANG=de_DE.UTF-8",
		"TZ=Asia/Kolkata", "HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "http_proxy=" + proxy.URL,
		"https_proxy=" + proxy.URL}
	return w
}

// command returns a command that runs the operator's program on the workstation.
func (o operator) command(args ...string) *exec.Cmd {
	cmd := exec.Command("sh", append([]string{"-c", `umask 077 && exec "$0" "$@"`, o.program}, args...)...)
	cmd.Dir = o.dir
	// Bundles stay where make has stored them.
	data := cmp.Or(os.Getenv("XDG_DATA_HOME"), filepath.Join(os.Getenv("HOME"), ".local", "share"))
	cmd.Env = append(os.Environ(), "HOME="+o.home, "XDG_DATA_HOME="+data,
		"XDG_STATE_HOME="+filepath.Join(o.home, "state"), "XDG_CONFIG_HOME=", "SSH_AUTH_SOCK=", "KUBECONFIG=")
	cmd.Env = append(cmd.Env, o.env...)
	return cmd
}

// withEnv returns an operator whose commands get further environment variables.
func (o operator) withEnv(variables ...string) operator {
	o.env = append(o.env[:len(o.env):len(o.env)], variables...)
	return o
}

// withKeyFile returns an operator who has the key in ~/.ssh, and no ssh-agent.
func (o operator) withKeyFile(t testing.TB) operator {
	t.Helper()
	o.write(t, filepath.Join(o.home, ".ssh", "id_ed25519"), must(t, "cat", o.IdentityFile()))
	return o.withEnv("SSH_AUTH_SOCK=")
}

// withoutProxy returns an operator with this computer's own proxy settings, for commands that use the network directly.
func (o operator) withoutProxy() operator {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		o = o.withEnv(name + "=" + os.Getenv(name))
	}
	return o
}

// useBastion adds a machine that belongs to no cluster, and makes it the operator's jump host for all others.
func (o *operator) useBastion(t testing.TB) {
	t.Helper()
	hosts := o.names(t)
	o.machines(t, "up", "--count", fmt.Sprint(len(hosts)+1))
	o.trustKeys(t)
	o.bastion = o.names(t)[len(hosts)]
	config := "Host"
	for _, m := range hosts {
		config += " " + o.address(t, m)
	}
	o.write(t, filepath.Join(o.home, ".ssh", "config"), config+"\n  ProxyJump admin@"+o.address(t, o.bastion)+"\n")
}

// useAgentAndSudo replaces the login that "init --from-machines" wrote with that of fileHeader.
func (o operator) useAgentAndSudo(t testing.TB) {
	t.Helper()
	path := filepath.Join(o.dir, "cluster.yaml")
	login := regexp.MustCompile(`(?m)^ssh:.*\n( .*\n)*`)
	o.write(t, path, login.ReplaceAllString(must(t, "cat", path), "ssh: {user: admin}\n"))
}
