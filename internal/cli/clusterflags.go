package cli

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/operation/rollback"
)

// clusterFlags holds the flags and options shared by the commands that connect to a cluster's hosts. Each command sets
// its options itself; registering a flag sets none.
type clusterFlags struct {
	deps dependencies

	kubernetes, store, output, sudoCommand string
	// upgradeTo is the Kubernetes version to preview an upgrade to. It overrides the cluster file.
	upgradeTo         string
	acceptNewHostKeys bool
	lockTimeout       time.Duration
	allow             condition.Allowed
	allowOlder        bool // allowOlder lets this program change what a newer Kubewright wrote.
	// consent holds --yes and --cluster, for the commands that can remove something.
	consent nameConfirmation
	// changes is true if the command changes hosts. Such a command takes locks, and its run is recorded.
	changes bool
	// checksClusterName refuses the command at once if a control-plane or etcd host belongs to a cluster of another
	// name. Every command that changes hosts or obtains credentials sets it, except for those that apply, whose plan
	// reports the other name.
	checksClusterName bool
	// skipsForeign lets a command that is needed in an emergency continue without such hosts, if others remain.
	skipsForeign bool
	// lockFirst takes the locks on the hosts right away, for commands that go straight to apply.
	lockFirst bool
	bundle    bundleNeed
	// inputs selects the secrets and files to read.
	inputs cluster.Selection
	// login, if not nil, is shared by the sessions that a command opens in turn.
	login *login
	// readsNoFiles skips even the files that every other command reads.
	readsNoFiles bool
	// rollback is set if an apply returns to an earlier file.
	rollback          *rollback.Target
	rollbackOnFailure bool
	// local is the local cluster file during a rollback.
	local *v1alpha1.Cluster
	// checkInputs, if not nil, returns an error if the command cannot do without an optional input that is missing.
	checkInputs func(*cluster.Cluster) error
	// beforeConnecting, if not nil, reads and checks the command's arguments before any host is contacted.
	beforeConnecting func(*cluster.Cluster) error
	// blobs is the content that hosts may request, for a command that opens no bundle.
	blobs agent.Blobs
	// fetchCharts downloads the remote charts that the store lacks.
	fetchCharts bool
	// limit holds the terms of --limit. It is nil without that flag.
	limit []string
	// exclude holds the terms of --exclude.
	exclude []string
	// skipped replaces exclude in an automatic rollback, which leaves out the same workers for the same reasons.
	skipped facts.Skipped
	// onlyHost names the only host to connect to. If it is empty, the command connects to all hosts.
	onlyHost string
	// onlyControlPlanes limits connections to the control plane nodes and the host named by onlyHost.
	onlyControlPlanes bool
	// withCopyHolders adds the workers that hold copies of backups to onlyControlPlanes.
	withCopyHolders bool
	// connectsLater leaves connecting to the command, which gets clusterSession.connect instead of an engine.Session.
	connectsLater bool
}

// bundleNeed states whether a command opens a bundle.
type bundleNeed uint8

const (
	noBundle       bundleNeed = iota
	optionalBundle            // the command continues if none is available
	requiredBundle
)

// These constants are one-letter forms of flags.
const (
	outputShorthand = "o" // for --output
	noShorthand     = ""
)

// addCommonFlags registers the bundle, output and connection flags on a command. The shorthand argument is the short
// form of --output.
func (f *clusterFlags) addCommonFlags(c *cobra.Command, shorthand string) {
	c.Flags().StringVar(&f.kubernetes, "kubernetes", "",
		"Kubernetes version of the bundle (default: from the cluster file, or else the newest in the store)")
	c.Flags().StringVar(&f.store, "store", bundle.DefaultDir(), "bundle store directory")
	f.addOutput(c, shorthand)
	f.addHosts(c)
}

// addOutput adds --output, with the given short form.
func (f *clusterFlags) addOutput(c *cobra.Command, shorthand string) {
	c.Flags().StringVarP(&f.output, "output", shorthand, "text", "output format: text or json")
}

// addHosts adds the flags for connecting to hosts.
func (f *clusterFlags) addHosts(c *cobra.Command) {
	f.addAcceptNewHostKeys(c)
	c.Flags().StringVar(&f.sudoCommand, "sudo-password-command", "",
		"shell command that prints the sudo password for $KUBEWRIGHT_HOST (default: prompt)")
}

// addAcceptNewHostKeys adds --accept-new-host-keys.
func (f *clusterFlags) addAcceptNewHostKeys(c *cobra.Command) {
	c.Flags().BoolVar(&f.acceptNewHostKeys, "accept-new-host-keys", false,
		"trust unknown host keys; changed keys are still refused")
}

// addClusterName adds --cluster to a command that deletion protection can stop.
func (f *clusterFlags) addClusterName(c *cobra.Command) {
	c.Flags().StringVar(&f.consent.name, "cluster", "",
		"cluster name, to confirm together with --yes if deletionProtection is on")
}

// addLockTimeout adds --lock-timeout and --allow-older-kubewright.
func (f *clusterFlags) addLockTimeout(c *cobra.Command) {
	c.Flags().DurationVar(&f.lockTimeout, "lock-timeout", 10*time.Minute,
		"how long to wait for another run to finish; 0 waits forever")
	c.Flags().BoolVar(&f.allowOlder, "allow-older-kubewright", false,
		"continue although a newer Kubewright has changed the cluster")
}

// printSuccess is like printResult, for a result that never causes exit code 1.
func (f *clusterFlags) printSuccess(c *cobra.Command, result any, show func(io.Writer) error) error {
	const healthy = true
	return f.printResult(c, result, healthy, show)
}

// printResult prints the result of a command as JSON, or as text through a callback. If the result is unhealthy, the
// command exits with 1 and no further message, because the output already describes the problem.
func (f *clusterFlags) printResult(c *cobra.Command, result any, healthy bool, show func(io.Writer) error) error {
	var err error
	if f.output == "json" {
		err = printJSON(c, result)
	} else {
		err = show(c.OutOrStdout())
	}
	if err == nil && !healthy {
		err = cmdline.ExitError{Code: exitFailed}
	}
	return err
}
