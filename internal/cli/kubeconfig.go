package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/config/kubeconfig"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newKubeconfig(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true}
	var flags kubeconfigFlags
	c := &cobra.Command{
		Use:   "kubeconfig [FILE]",
		Short: "Create a kubeconfig with temporary credentials",
		Long: `Generates a private key, gets a client certificate for it from the cluster, and prints a kubeconfig.
FILE is the cluster file (default cluster.yaml). The certificate is requested over SSH through a control plane node.
Your key never leaves this workstation, and no CA key leaves the cluster.

By default, you get full access under your login name. For another person or for CI, pass --user with --role, and
--namespace to limit the role. The credential gets role bindings of its own, which "kubewright access revoke" deletes.
The audit log shows its user name.

With --group, the user instead has the permissions that you have bound to that name and those groups. Such a
credential cannot be revoked. The API server refuses system:masters, because RBAC cannot restrict its members.

--ttl must be at least 10m. The maximum is one year, unless you set cluster-signing-duration in
controllerManager.extraArgs.

The kubeconfig points to endpoint.address from the cluster file or, if that is not set, to the address of the first
reachable control plane node. An SSH alias is replaced with its HostName. To use another address, add it to
apiServer.extraSANs in the cluster file and pass --server.

With --merge, the cluster, user and context are added to $KUBECONFIG or ~/.kube/config, and the new context becomes
the current one.`,
		Example: `  kubewright kubeconfig > prod.kubeconfig
  kubewright kubeconfig --merge && kubectl get nodes
  kubewright kubeconfig --user jane --role edit --namespace shop --out jane.conf
  kubewright kubeconfig --server k8s.example.com:443 --merge`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.check(c); err != nil {
				return err
			}
			session, err := f.openFile(c, args, "kubeconfig")
			if err != nil {
				return err
			}
			defer session.Close()

			credential := flags.newCredential()
			file, issued, err := flags.issue(c, session, credential)
			if err != nil {
				return err
			}
			if credential, err = operation.GrantAccess(c.Context(), session.Session, credential, issued); err != nil {
				return fmt.Errorf("no kubeconfig was issued for %s: %w", flags.user, err)
			}
			session.recordAction(c, history.CredentialIssued, fmt.Sprintf("kubeconfig for %s until %s",
				describeCredential(credential), credential.Expires.UTC().Format(time.RFC3339)))

			session.Close() // end the progress display before printing
			fmt.Fprintln(c.ErrOrStderr(), report.Grant(credential))
			return flags.write(c, file, issued.Former...)
		},
	}

	f.addHosts(c)
	flags.addFlags(c)
	return c
}

// kubeconfigFlags holds the flags of the kubeconfig command.
type kubeconfigFlags struct {
	user, server, out  string
	role               string
	groups, namespaces []string
	ttl                time.Duration
	merge              bool
}

// addIdentity adds the flags that describe the certificate.
func (k *kubeconfigFlags) addIdentity(c *cobra.Command, ttl time.Duration) {
	c.Flags().StringVar(&k.user, "user", loginName(), "Kubernetes user name")
	c.Flags().StringArrayVar(&k.groups, "group", nil,
		"give the user the permissions of this group; may be repeated")
	c.Flags().DurationVar(&k.ttl, "ttl", ttl, "how long the credentials are valid; at least 10m")
}

func (k *kubeconfigFlags) addFlags(c *cobra.Command) {
	k.addIdentity(c, 24*time.Hour)
	k.addRole(c)
	c.Flags().StringVar(&k.server, "server", "",
		"API server address for the kubeconfig: HOST, HOST:PORT or https://HOST:PORT")
	c.Flags().StringVarP(&k.out, "out", "o", "",
		"write to this file (mode 0600) instead of standard output")
	c.Flags().BoolVar(&k.merge, "merge", false,
		"merge into $KUBECONFIG or ~/.kube/config, and switch to the new context")
	c.MarkFlagsMutuallyExclusive("out", "merge")
}

// loginName returns the current user's login name, or "admin" if it is unknown.
func loginName() string {
	if u, err := user.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return "admin"
}

// check validates the flags. It runs before any connection is made.
func (k *kubeconfigFlags) check(c *cobra.Command) error {
	if err := k.checkRights(c); err != nil {
		return err
	}
	if k.ttl < kubeapi.MinUserTTL {
		return cmdline.Usagef("--ttl %s: expected at least 10m", k.ttl)
	}

	if k.server != "" {
		const placeholderPort = 0 // only the syntax is checked here
		if _, err := kubeconfig.ServerURL(k.server, placeholderPort); err != nil {
			return cmdline.Usagef("--server %q: %w", k.server, err)
		}
	}
	return checkOverwrite(k.path(), kubeconfigContent)
}

// path returns the file to write, or "" for standard output.
func (k *kubeconfigFlags) path() string {
	if k.merge {
		return kubeconfig.DefaultPath()
	}
	return k.out
}

// certify generates a private key, passes a certificate request for the user and groups to sign, and verifies the
// certificate that sign returns.
func (k *kubeconfigFlags) certify(session *clusterSession, groups []string,
	sign func(request []byte) (operation.Issued, error),
) (key []byte, issued operation.Issued, err error) {
	key, err = pki.NewKey(pki.Algorithm(session.cluster.Certificates.Algorithm))
	if err != nil {
		return nil, issued, err
	}
	request, err := pki.NewUserRequest(key, k.user, groups)
	if err != nil {
		return nil, issued, err
	}

	issued, err = sign(request)
	if _, apiDown := errors.AsType[*kube.UnreachableError](err); apiDown {
		return nil, issued, fmt.Errorf("cannot get a certificate for %s: %w", k.user, err)
	}
	if err != nil {
		return nil, issued, fmt.Errorf("cannot get a certificate for %s: %w\nTo get in anyway, run: "+
			"kubewright exec HOST -- kubectl --kubeconfig /etc/kubernetes/super-admin.conf get nodes", k.user, err)
	}
	if why := pki.Invalid(issued.Certificate, key, issued.CA, k.user, time.Now()); why != "" {
		return nil, issued, fmt.Errorf("the certificate that the cluster signed for %s is invalid: %s", k.user, why)
	}
	return key, issued, nil
}

// issue generates a private key, gets the certificate of a credential, and returns a kubeconfig with both.
func (k *kubeconfigFlags) issue(c *cobra.Command, session *clusterSession, credential access.Credential) (
	*api.Config, operation.Issued, error,
) {
	groups := credential.CertificateGroups()
	key, issued, err := k.certify(session, groups, func(request []byte) (operation.Issued, error) {
		return operation.Issue(c.Context(), session.Session, request, k.ttl)
	})
	if err != nil {
		return nil, issued, err
	}
	address := cmp.Or(k.server, session.cluster.PublicAddress(), issued.Host.Address)
	server, err := kubeconfig.ServerURL(address, session.cluster.Cluster.APIServer.Port)
	if err != nil {
		return nil, issued, fmt.Errorf("address of %s: %w", issued.Host.Name, err)
	}

	hosts, _ := session.Facts()
	withAddresses := inventory.WithInternalAddresses(session.cluster, hosts)
	if !withAddresses.InServingCertificate(server) {
		fmt.Fprintf(c.ErrOrStderr(),
			"Warning: the API server certificates are not valid for %s; add the address to apiServer.extraSANs in "+
				"the cluster file and apply it\n", server)
	}

	file := kubeconfig.New(session.cluster.Name, k.user, server, issued.CA, issued.Certificate, key)
	if len(credential.Namespaces) > 0 {
		file.Contexts[file.CurrentContext].Namespace = credential.Namespaces[0]
	}
	file.Clusters[session.cluster.Name].TLSServerName = withAddresses.TLSServerName(server)
	if k.server == "" && session.cluster.PublicAddress() == "" { // the server is the host's SSH address
		session.adaptToWorkstation(c, file.Clusters[session.cluster.Name], issued.Host)
	}
	return file, issued, nil
}

// adaptToWorkstation adjusts a kubeconfig entry whose server is the SSH address of h, which may work only for SSH. It
// replaces an SSH alias with the real host name, and emits a note if the host is behind NAT.
func (s *clusterSession) adaptToWorkstation(c *cobra.Command, entry *api.Cluster, h v1alpha1.Host) {
	path, err := s.dialer.Path(c.Context(), fleet.SSHTarget(h))
	if err != nil {
		return // cannot happen: the host is connected
	}
	realHost := path[0].Host // path[0] is the host itself, and the rest are its jump hosts
	port := s.cluster.Cluster.APIServer.Port
	if !strings.EqualFold(realHost, h.Address) && !resolves(c.Context(), h.Address) {
		// The address is an alias in the SSH configuration. The API server's certificate may lack the real host
		// name, so the client verifies the certificate against the endpoint's name instead.
		entry.Server = "https://" + net.JoinHostPort(realHost, strconv.Itoa(port))
		entry.TLSServerName = s.cluster.Endpoint.Name
	}

	// A host is behind NAT if SSH reaches it at an IP address that is not one of its own.
	hosts, _ := s.Facts()
	if ip, err := netip.ParseAddr(realHost); err == nil && !slices.Contains(hosts[h.Name].Addresses, ip.Unmap()) {
		s.event(event.Event{Kind: event.Note, Message: fmt.Sprintf("%s is behind NAT: allow %d/tcp from this "+
			"workstation to it, or use \"kubewright kubectl\", which needs only SSH", h.Name, port)})
	}
}

// resolves reports whether the workstation finds an IP address for a host.
func resolves(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	addresses, _ := net.DefaultResolver.LookupHost(ctx, host) // the list can be empty without an error
	return len(addresses) > 0
}

// write prints the kubeconfig, writes it to a file, or merges it into the user's kubeconfig, depending on the flags.
// formerCAs holds the digests of the cluster's past CAs, which only a merge uses.
func (k *kubeconfigFlags) write(c *cobra.Command, file *api.Config, formerCAs ...string) error {
	if !k.merge && k.out == "" {
		text, err := clientcmd.Write(*file)
		if err != nil {
			return err
		}
		_, err = redact.Verbatim(c.OutOrStdout()).Write(text)
		return err
	}

	path := k.path()
	if k.merge {
		var err error
		if file, err = kubeconfig.MergeWithFile(path, file, formerCAs); err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
	}

	text, err := clientcmd.Write(*file)
	if err != nil {
		return err
	}
	if err := writePrivate(path, text); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}

	kubeconfigFlag := ""
	if k.out != "" {
		kubeconfigFlag = " --kubeconfig " + k.out
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "Wrote %s, context %s. Try: kubectl%s %s\n", path, file.CurrentContext,
		kubeconfigFlag, k.testCommand())
	return err
}
