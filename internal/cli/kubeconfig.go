package cli

import (
	"cmp"
	"context"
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
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/config/kubeconfig"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/ui"
)

const (
	// adminsGroup has full access: "kubewright apply" binds it to cluster-admin, as kubeadm does.
	adminsGroup = "kubeadm:cluster-admins"
	// mastersGroup bypasses authorization, so its members' access cannot be revoked.
	mastersGroup = "system:masters"
)

func newKubeconfig(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true, skipsForeign: true}
	var flags kubeconfigFlags
	c := &cobra.Command{
		Use:   "kubeconfig [FILE]",
		Short: "Create a kubeconfig with temporary credentials",
		Long: `Generates a private key, gets a client certificate for it from the cluster, and prints a kubeconfig.
FILE is the cluster file (default cluster.yaml). The certificate is requested over SSH through a control plane node.
Your key never leaves this workstation, and no CA key leaves the cluster. Requests appear in "kubectl get csr" for
an hour, and in the audit log for longer.

The user name defaults to your login name, or "admin" if you have none. Without --group, the user is in
kubeadm:cluster-admins and has full access. With --group, the user has only the permissions bound to that name and
those groups (see "kubectl create rolebinding"). The API server refuses system:masters, because RBAC cannot restrict
its members.

A certificate cannot be revoked before it expires. --ttl must be at least 10m. The maximum is one year, unless you
set cluster-signing-duration in controllerManager.extraArgs.

The kubeconfig points to endpoint.address from the cluster file or, if that is not set, to the address of the first
reachable control plane node. An SSH alias is replaced with its HostName. To use another address, add it to
apiServer.extraSANs in the cluster file and pass --server.

With --merge, the cluster, user and context are added to $KUBECONFIG or ~/.kube/config, and the new context becomes
the current one.`,
		Example: `  kubewright kubeconfig > prod.kubeconfig
  kubewright kubeconfig --merge && kubectl get nodes
  kubewright kubeconfig --user jane --group developers --ttl 8h --out jane.conf
  kubewright kubeconfig --server k8s.example.com:443 --merge`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			session, err := f.openFile(c, args, "kubeconfig")
			if err != nil {
				return err
			}
			defer session.Close()

			file, formerCAs, err := flags.issue(c, session)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			namesOnlyUser := c.Flags().Changed("user") && !c.Flags().Changed("group")
			fmt.Fprintln(c.ErrOrStderr(), ui.Fit(c.ErrOrStderr(), flags.describeRights(namesOnlyUser)))
			return flags.write(c, file, formerCAs...)
		},
	}

	f.addHosts(c)
	flags.addFlags(c)
	return c
}

// kubeconfigFlags holds the flags of the kubeconfig command.
type kubeconfigFlags struct {
	user, server, out string
	groups            []string
	ttl               time.Duration
	merge             bool
}

// addIdentity adds the flags that describe the certificate.
func (k *kubeconfigFlags) addIdentity(c *cobra.Command, ttl time.Duration) {
	c.Flags().StringVar(&k.user, "user", loginName(), "Kubernetes user name")
	c.Flags().StringArrayVar(&k.groups, "group", []string{adminsGroup}, "group of the user; may be repeated")
	c.Flags().DurationVar(&k.ttl, "ttl", ttl, "how long the credentials are valid; at least 10m")
}

func (k *kubeconfigFlags) addFlags(c *cobra.Command) {
	k.addIdentity(c, 24*time.Hour)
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
func (k *kubeconfigFlags) check() error {
	switch {
	case k.user == "":
		return cmdline.Usagef("--user must not be empty")
	case slices.Contains(k.groups, mastersGroup):
		return cmdline.Usagef(
			"--group %s: the API server does not sign certificates for this group, because RBAC cannot restrict "+
				"its members; for full access, use %s", mastersGroup, adminsGroup)
	case slices.Contains(k.groups, ""):
		return cmdline.Usagef("--group must not be empty")
	case k.ttl < kubeapi.MinUserTTL:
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

// describeRights says what the certificate allows. It warns if the command names a user but no group, because the
// default group then makes that user an administrator, which is rarely meant for someone else.
func (k *kubeconfigFlags) describeRights(namesOnlyUser bool) string {
	if !slices.Contains(k.groups, adminsGroup) {
		return fmt.Sprintf("User %s has only the permissions that are bound to that name, or to %s.", k.user,
			strings.Join(k.groups, " or "))
	}

	rights := fmt.Sprintf("%s has full access as a member of %s. The certificate cannot be revoked.", k.user,
		adminsGroup)
	if namesOnlyUser {
		return "Warning: without --group, user " + rights + " To grant less, delete this kubeconfig, and issue " +
			"another with --group NAME."
	}
	return "User " + rights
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
func (k *kubeconfigFlags) certify(session *clusterSession, sign func(request []byte) (operation.Issued, error)) (
	key []byte, issued operation.Issued, err error,
) {
	key, err = pki.NewKey(pki.Algorithm(session.cluster.Certificates.Algorithm))
	if err != nil {
		return nil, issued, err
	}
	request, err := pki.NewUserRequest(key, k.user, k.groups)
	if err != nil {
		return nil, issued, err
	}

	issued, err = sign(request)
	if err != nil {
		return nil, issued, fmt.Errorf("cannot get a certificate for %s: %w", k.user, err)
	}
	if why := pki.Invalid(issued.Certificate, key, issued.CA, k.user, time.Now()); why != "" {
		return nil, issued, fmt.Errorf("the certificate that the cluster signed for %s is invalid: %s", k.user, why)
	}
	return key, issued, nil
}

// issue generates a private key, gets a client certificate for it, and returns a kubeconfig. It also returns the
// digests of all CAs that the cluster has ever had, by which a merge recognizes the cluster's existing entry.
func (k *kubeconfigFlags) issue(c *cobra.Command, session *clusterSession) (file *api.Config, formerCAs []string,
	err error) {
	key, issued, err := k.certify(session, func(request []byte) (operation.Issued, error) {
		return operation.Issue(c.Context(), session.Session, request, k.ttl)
	})
	if err != nil {
		return nil, nil, err
	}
	address := cmp.Or(k.server, session.cluster.PublicAddress(), issued.Host.Address)
	server, err := kubeconfig.ServerURL(address, session.cluster.Cluster.APIServer.Port)
	if err != nil {
		return nil, nil, fmt.Errorf("address of %s: %w", issued.Host.Name, err)
	}

	hosts, _ := session.Facts()
	withAddresses := inventory.WithInternalAddresses(session.cluster, hosts)
	if !withAddresses.InServingCertificate(server) {
		fmt.Fprintf(c.ErrOrStderr(),
			"Warning: the API server certificates are not valid for %s; add the address to apiServer.extraSANs in "+
				"the cluster file and apply it\n", server)
	}

	file = kubeconfig.New(session.cluster.Name, k.user, server, issued.CA, issued.Certificate, key)
	file.Clusters[session.cluster.Name].TLSServerName = withAddresses.TLSServerName(server)
	if k.server == "" && session.cluster.PublicAddress() == "" { // the server is the host's SSH address
		session.adaptToWorkstation(c, file.Clusters[session.cluster.Name], issued.Host)
	}
	return file, issued.Former, nil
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
	_, err = fmt.Fprintf(c.ErrOrStderr(), "Wrote %s, context %s, valid for %s. Try: kubectl%s get nodes\n", path,
		file.CurrentContext, ui.Seconds(k.ttl), kubeconfigFlag)
	return err
}
