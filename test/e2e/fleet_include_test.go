package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// tofuMachine is an entry of var.machines in the manual's Terraform recipe.
type tofuMachine struct {
	Address string   `json:"address"`
	Roles   []string `json:"roles"`
	Zone    string   `json:"zone"`
	Pool    string   `json:"pool,omitempty"`
}

// writeHostsWithTofu runs the manual's Terraform recipe in dir, which writes hosts.json there. It needs the setup
// "opentofu" of test/long.yaml.
func writeHostsWithTofu(t *testing.T, dir string, byName map[string]tofuMachine) {
	t.Helper()
	page, err := os.ReadFile("../../docs/configure/include.md")
	noError(t, err)
	recipe := regexp.MustCompile("(?s)```hcl\n(.*?)```.*?```sh\n(.*?)```").FindSubmatch(page)
	if recipe == nil {
		t.Fatal("the manual has no Terraform recipe")
	}
	noError(t, os.WriteFile(filepath.Join(dir, "main.tf"), recipe[1], 0o600))

	variable, err := json.Marshal(byName)
	noError(t, err)
	bin, err := filepath.Abs("../../bin/opentofu/bin")
	noError(t, err)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", "tofu apply -auto-approve -no-color\n"+string(recipe[2]))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "TF_VAR_machines="+string(variable))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the Terraform recipe failed: %v\n%s", err, out)
	}
}
