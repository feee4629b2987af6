package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/operation"
)

// Access prints a table of credentials.
func Access(out io.Writer, credentials []access.Listed) error {
	if len(credentials) == 0 {
		_, err := fmt.Fprintln(out, `No unexpired credentials are recorded. "kubewright kubeconfig" issues one.`)
		return err
	}

	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "ID\tUSER\tRIGHTS\tEXPIRES\tISSUED BY\tSTATE")
	for _, c := range credentials {
		state := string(c.State)
		if !c.CanRevoke && c.State == access.Active {
			state += ", not revocable"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", c.ID, c.User, c.Rights(), expiry(c.Credential), c.IssuedBy, state)
	}
	return t.Flush()
}

// Grant describes a credential that was just issued.
func Grant(c access.Credential) string {
	if c.Revocable() {
		return fmt.Sprintf("User %s has the role %s until %s. To end this, run: kubewright access revoke %s", c.User,
			c.Rights(), expiry(c), c.ID)
	}
	return fmt.Sprintf("User %s has the permissions that are bound to that name, or to %s, until %s. This "+
		"credential cannot be revoked; one with --role can.", c.User, strings.Join(c.Groups, " or "), expiry(c))
}

// Revocation prints what was revoked, and which permissions remain.
func Revocation(out io.Writer, r operation.Revocation) error {
	var text strings.Builder
	for _, c := range r.Revoked {
		fmt.Fprintf(&text, "Revoked credential %s of %s (%s).\n", c.ID, c.User, c.Rights())
	}
	for _, c := range r.NotRevocable {
		fmt.Fprintf(&text, "Credential %s of %s (%s) cannot be revoked, and works until %s. To end it earlier, "+
			"delete the bindings of its groups, or replace the CA: kubewright certificates rotate --ca kubernetes\n",
			c.ID, c.User, c.Rights(), expiry(c))
	}
	if len(r.OtherBindings) > 0 {
		fmt.Fprintf(&text, "These bindings still give the holder permissions. Kubewright did not create them, so "+
			"edit or delete them with kubectl:\n  %s\n", strings.Join(r.OtherBindings, "\n  "))
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func expiry(c access.Credential) string { return c.Expires.Local().Format(time.DateTime) }
