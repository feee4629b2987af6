package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/kubeconfig"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/remote"
)

func newKubectl(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, connectsLater: true, onlyControlPlanes: true}
	var file string
	var identity kubeconfigFlags
	c := &cobra.Command{
		Use:   "kubectl [flags] [--] ARGUMENTS...",
		Short: "Run kubectl through the SSH connection",
		Long: `Runs the kubectl in your PATH through an SSH tunnel to the first control plane node that reports a ready
API server. It works behind a bastion, and while other control plane nodes are down.

Each call gets a new certificate with full access, under your login name. Its key is never written to disk, and your
own kubeconfig is not used. Standard input, signals and the exit code are passed on.

The flags below must come first. If kubectl's arguments start with a flag, put -- before them.`,
		Example: `  kubewright kubectl get pods -A
  kubewright kubectl --file prod.yaml apply -f web.yaml
  kubewright kubectl --ttl 8h -- -n web port-forward service/web 8080:80`,
		Args: cobra.MatchAll(cobra.MinimumNArgs(1), rejectKubeconfigFlag),
		RunE: func(c *cobra.Command, args []string) error {
			if err := identity.check(c); err != nil {
				return err
			}
			kubectl := exec.Command("kubectl", args...)
			if kubectl.Err != nil {
				return cmdline.Usagef("%w; install kubectl on this workstation", kubectl.Err)
			}

			session, err := f.openFile(c, []string{file}, "kubectl")
			if err != nil {
				return err
			}
			defer session.Close()
			return identity.tunnel(c, session, func(config *api.Config) error { return runKubectl(c, kubectl, config) })
		},
	}

	c.Flags().SetInterspersed(false) // flags after the first argument belong to kubectl
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usageErrorWithHelp(c, err, "Put kubectl's own flags after its command, or after --")
	})
	f.addHosts(c)
	const defaultTTL = time.Hour
	identity.addIdentity(c, defaultTTL)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	return c
}

// rejectKubeconfigFlag keeps kubectl from silently using another cluster than the one in the cluster file.
func rejectKubeconfigFlag(_ *cobra.Command, args []string) error {
	for _, arg := range args {
		switch name, _, _ := strings.Cut(arg, "="); name {
		case "--":
			return nil
		case "--kubeconfig":
			return fmt.Errorf("%s would bypass the tunnel; select the cluster with --file", name)
		}
	}
	return nil
}

// tunnel calls use with a kubeconfig that reaches an API server through the SSH connection.
func (k *kubeconfigFlags) tunnel(c *cobra.Command, session *clusterSession, use func(*api.Config) error) error {
	gateway, err := remote.OpenGateway(c.Context(), session.cluster, session.connect)
	if err != nil {
		return err
	}
	defer gateway.Close()

	groups := k.groups
	if len(groups) == 0 {
		groups = []string{adminsGroup} // the key dies with this command, so there is nothing to revoke
	}
	key, issued, err := k.certify(session, groups, func(request []byte) (operation.Issued, error) {
		return gateway.Issue(c.Context(), request, k.ttl)
	})
	if err != nil {
		return err
	}

	session.view.Close() // the progress display would overwrite kubectl's output
	// The tunnel outlives an interrupt, because kubectl may need it to clean up.
	err = gateway.Forward(context.WithoutCancel(c.Context()), func(local string) error {
		config := kubeconfig.New(session.cluster.Name, k.user, "https://"+local, issued.CA, issued.Certificate, key)
		config.Clusters[session.cluster.Name].TLSServerName = "kubernetes" // every API server certificate has this name
		return use(config)
	})

	if !gateway.Alive() && c.Context().Err() == nil {
		warningsOf(c).warn("the connection to " + issued.Host.Name + " was lost while kubectl was running")
	}
	return err
}

// runKubectl runs kubectl with a temporary kubeconfig, and passes on signals until it exits.
func runKubectl(c *cobra.Command, kubectl *exec.Cmd, config *api.Config) error {
	signals := make(chan os.Signal, 4)
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		if !signal.Ignored(s) { // an ignored signal stays ignored, such as SIGHUP under nohup
			signal.Notify(signals, s)
		}
	}
	defer signal.Stop(signals)

	if err := c.Context().Err(); err != nil { // an interrupt arrived before the signals were caught here
		return err
	}
	// The credentials go into an environment variable, so that the key is never written to disk.
	content, credentials, err := kubeconfig.WithoutCredentials(config)
	if err != nil {
		return err
	}

	return withKubeconfigFile(content, func(path string) error {
		cmdline.Attach(kubectl, c)
		// kubectl keeps one cache per address, so the random port would add one to ~/.kube with every call.
		kubectl.Env = append(os.Environ(), credentials, "KUBECONFIG="+path, "KUBECACHEDIR="+filepath.Dir(path))
		if err := kubectl.Start(); err != nil {
			return err
		}

		exited := make(chan error, 1)
		go func() { exited <- kubectl.Wait() }()
		for {
			select {
			case s := <-signals:
				_ = kubectl.Process.Signal(s) // this fails only if kubectl has exited
			case err := <-exited:
				return passExitCode(err)
			}
		}
	})
}
