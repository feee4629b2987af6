package backup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A backup is not recorded as bad because a binary is missing, but it is if a binary rejects it.
func TestMissingProgramIsInconclusive(t *testing.T) {
	for script, want := range map[string]bool{
		"": true, "exit 127": true, "exec /etc/passwd": true, "exit 1": false,
	} {
		dir := t.TempDir()
		if script != "" {
			if err := os.WriteFile(dir+"/kube-apiserver", []byte("#!/bin/sh\n"+script), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		name := noError(filepath.Rel(programDir, dir+"/kube-apiserver"))
		p := &Opened{dir: dir, exited: make(chan error, 1)}
		served := p.start(name)
		if served == nil {
			served = p.Wait(t.Context())
		}
		for _, err := range []error{served, runProgram(t.Context(), dir, name)} {
			if err == nil || errors.As(err, &inconclusiveError{}) != want {
				t.Errorf("with the script %q: %v; want inconclusive: %v", script, err, want)
			}
		}
	}
}
