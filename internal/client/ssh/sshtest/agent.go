// Package sshtest runs OpenSSH's ssh-agent for tests.
package sshtest

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Agent is a running ssh-agent.
type Agent struct {
	Socket string

	askpass string
	process *exec.Cmd
}

// StartAgent starts an ssh-agent without keys, which stops when the test ends.
func StartAgent(t testing.TB) *Agent {
	t.Helper()
	dir, err := os.MkdirTemp("", "agent") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	a := &Agent{Socket: filepath.Join(dir, "socket"), askpass: filepath.Join(dir, "askpass")}
	a.process = exec.Command("ssh-agent", "-D", "-a", a.Socket)
	// The agent runs the askpass script to confirm the use of a key. ConfirmWith writes that script.
	a.process.Env = append(os.Environ(), "SSH_ASKPASS="+a.askpass, "SSH_ASKPASS_REQUIRE=force")

	out, err := a.process.StdoutPipe()
	if err == nil {
		err = a.process.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Stop)
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil { // it prints the socket's path once it listens
		t.Fatalf("ssh-agent did not start: %v", err)
	}
	return a
}

// Stop kills the agent.
func (a *Agent) Stop() {
	_ = a.process.Process.Kill()
	_ = a.process.Wait()
}

// Add runs ssh-add.
func (a *Agent) Add(t testing.TB, args ...string) {
	t.Helper()
	cmd := exec.Command("ssh-add", args...)
	cmd.Env = append(os.Environ(), "SSH_AUTH_SOCK="+a.Socket)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ssh-add %q: %v\n%s", args, err, out)
	}
}

// ConfirmWith sets the shell script that acts as the user for keys that were added with -c. Exit code 0 allows the
// signature.
func (a *Agent) ConfirmWith(t testing.TB, script string) {
	t.Helper()
	if err := os.WriteFile(a.askpass, []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
}
