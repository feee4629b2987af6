package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

// addGroups groups the commands in the help by task. Commands without a group are listed last.
func addGroups(root *cobra.Command) {
	for _, g := range []struct {
		title    string
		commands []string
	}{
		{"Main commands:", []string{"init", "validate", "check", "plan", "apply", "status", "dashboard",
			"kubeconfig"}},
		{"Operate:", []string{"node", "backup", "restore", "certificates", "etcd", "exec", "kubectl", "join-command",
			"access", "rollback", "reset", "adopt"}},
		{"Diagnose:", []string{"doctor", "logs", "history", "runs", "support-bundle"}},
		{"Write a cluster file:", []string{"explain", "import", "recover-config", "schema", "size"}},
		{"Prepare hosts, networks and software:", []string{"authorize", "bundle", "endpoint", "network"}},
		{"Test:", []string{"machines"}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range root.Commands() {
			if slices.Contains(g.commands, c.Name()) {
				c.GroupID = g.title
			}
		}
	}
}
