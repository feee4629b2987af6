package cli

import "strings"

// commandHint returns advice for a command from another tool, such as "destroy", or "" if it does not recognize the
// word. These are hints and not aliases, so that a guessed command never destroys anything.
func commandHint(parent, typed string) string {
	switch strings.TrimPrefix(parent+" "+strings.ToLower(typed), "kubewright ") {
	case "destroy", "delete", "uninstall", "teardown", "down":
		return "\"kubewright reset --all\" removes the cluster and its data, after confirmation.\n\"kubewright " +
			"node remove NAME\" removes one host."
	case "upgrade", "update", "node upgrade":
		return "Set kubernetesVersion in the cluster file, and run \"kubewright apply\".\n\"kubewright bundle pull " +
			"--kubernetes VERSION\" downloads the software first, and\n\"kubewright plan --to VERSION\" previews " +
			"the upgrade."
	case "install", "create", "deploy", "bootstrap", "up", "repair":
		return "\"kubewright apply\" creates, updates and repairs a cluster from a cluster file.\n\"kubewright " +
			"init\" creates the cluster file."
	case "diff", "preview", "dry-run":
		return `"kubewright plan" shows what apply would change.`
	case "undo", "revert":
		return `"kubewright rollback" returns to the last healthy cluster file.`
	case "ssh", "shell":
		return `"kubewright exec" runs a command on hosts.`
	case "preflight":
		return `"kubewright check" runs the preflight checks.`
	case "config", "print", "lint":
		return `"kubewright validate" checks the cluster file; with --print it shows defaults.`
	case "scale", "join", "node join", "node create":
		return `"kubewright node add NAME ADDRESS" adds a host, and "kubewright apply" joins it.`
	case "reboot", "restart", "node restart":
		return `"kubewright node reboot NAME" drains and reboots a host.`
	case "node delete":
		return `"kubewright node remove NAME" removes a host.`
	case "snapshot", "etcd snapshot", "etcd snapshot-save", "etcd backup", "backup create", "backup save":
		return `"kubewright backup now" takes a snapshot of etcd, with the cluster's keys.`
	case "etcd restore", "etcd snapshot-restore", "backup restore":
		return "\"kubewright restore BACKUP\" restores the whole cluster, after confirmation.\n\"kubewright backup " +
			"recover KIND/NAME\" restores one object."
	case "renew", "certificates renew":
		return "A timer on each host renews certificates, and so does \"kubewright apply\".\n\"kubewright " +
			"certificates rotate\" replaces CAs."
	}
	return ""
}

// flagHint returns advice for a flag from another tool, or "" if there is none. The callback reports whether the
// command has a given flag.
func flagHint(command, typed string, hasFlag func(flag string) bool) string {
	isApply := command == "kubewright apply"
	switch typed {
	case "dry-run", "dryrun", "check", "diff", "noop":
		switch {
		case isApply || command == "kubewright plan":
			return `"kubewright plan" shows what apply would change, and makes no change.`
		case hasFlag("apply"):
			return "Without --apply, this command changes only the cluster file and shows the diff."
		case hasFlag("yes") && !hasFlag("dry-run"):
			return "Without --yes, this command asks before it changes anything."
		}

	case "auto-approve", "approve", "assume-yes", "no-confirm", "non-interactive", "force":
		if hasFlag("yes") {
			return "--yes skips the confirmation prompt."
		}

	case "config", "c", "inventory", "i", "filename":
		if hasFlag("file") {
			return "--file specifies the cluster file."
		}

	case "json", "format":
		if hasFlag("output") {
			return "--output json prints JSON."
		}

	case "verbose", "v", "debug":
		if hasFlag("full") && hasFlag("output") {
			return "--full shows every changed line, and --output json all details.\n" +
				`"kubewright runs show" shows the last run, and "kubewright logs" a host's logs.`
		}

	case "target", "parallel", "parallelism", "concurrency", "forks":
		if isApply || command == "kubewright plan" {
			return "--limit selects hosts, and rollout.maxUnavailable in the cluster file sets how many change at once."
		}
	}
	return ""
}
