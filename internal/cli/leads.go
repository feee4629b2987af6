package cli

import "strings"

// commandLead says what does here what a command of another tool does; nothing if the word is none. It is advice and
// no alias: "destroy" must not destroy anything by a guess.
func commandLead(parent, typed string) string {
	switch strings.TrimPrefix(parent+" "+strings.ToLower(typed), "kubewright ") {
	case "destroy", "delete", "uninstall", "teardown", "down":
		return `"kubewright reset --all" removes the cluster and its data, and asks first.` + "\n" +
			`"kubewright node remove NAME" takes one host out.`
	case "upgrade", "update", "node upgrade":
		return `Set kubernetesVersion in the cluster file, and run "kubewright apply".` + "\n" +
			`"kubewright bundle pull --kubernetes VERSION" gets the software before, and` + "\n" +
			`"kubewright plan --to VERSION" previews the upgrade.`
	case "install", "create", "deploy", "bootstrap", "up", "repair":
		return `"kubewright apply" creates, updates and repairs the cluster of a cluster file.` + "\n" +
			`"kubewright init" writes one.`
	case "diff", "preview", "dry-run":
		return `"kubewright plan" shows what apply would change.`
	case "preflight":
		return `"kubewright check" runs the preflight checks.`
	case "config", "print", "lint":
		return `"kubewright validate" checks the cluster file; with --print it shows defaults.`
	case "scale", "join", "node join", "node create":
		return `"kubewright node add NAME ADDRESS" adds a host, and "kubewright apply" joins it.`
	case "node delete":
		return `"kubewright node remove NAME" takes a host out.`
	case "snapshot", "etcd snapshot", "etcd snapshot-save", "etcd backup", "backup create", "backup save":
		return `"kubewright backup now" takes a snapshot of etcd, with the cluster's keys.`
	case "etcd restore", "etcd snapshot-restore", "backup restore":
		return `"kubewright restore BACKUP" restores the whole cluster, and asks first.` + "\n" +
			`"kubewright backup recover KIND/NAME" restores one object.`
	case "renew", "certificates renew":
		return `Hosts renew their certificates by a timer, and so does "kubewright apply".` + "\n" +
			`"kubewright certificates rotate" replaces CAs.`
	}
	return ""
}

// flagLead does so for a flag, by those that the command has.
func flagLead(command, typed string, has func(flag string) bool) string {
	applies := command == "kubewright apply"
	switch typed {
	case "dry-run", "dryrun", "check", "diff", "noop":
		switch {
		case applies || command == "kubewright plan":
			return `"kubewright plan" shows what apply would change, and makes no change.`
		case has("apply"):
			return "Without --apply, this command changes only the cluster file, and shows how."
		case has("yes") && !has("dry-run"):
			return "Without --yes, this command asks before it changes anything."
		}
	case "auto-approve", "approve", "assume-yes", "no-confirm", "non-interactive", "force":
		if has("yes") {
			return "--yes skips the question."
		}
	case "config", "c", "inventory", "i", "filename":
		if has("file") && command != "kubewright bundle export" { // whose file is an archive
			return "--file names the cluster file."
		}
	case "json", "format":
		if has("output") {
			return "--output json prints JSON."
		}
	case "verbose", "v", "debug":
		if has("full") && has("output") {
			return "--full shows every changed line, and --output json all details.\n" +
				`"kubewright runs show" shows the last run, and "kubewright logs" a host's logs.`
		}
	case "limit", "target", "parallel", "parallelism", "concurrency", "forks":
		if applies || command == "kubewright plan" {
			return "A plan is for all hosts, since their steps depend on each other. Hosts that\n" +
				"match the cluster file are left alone."
		}
	}
	return ""
}
