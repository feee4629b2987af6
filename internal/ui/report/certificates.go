package report

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/ui"
)

// Certificates prints the keys of a cluster, its certificates and their problems.
func Certificates(out io.Writer, list status.CertificateList) error {
	_, err := io.WriteString(out, keyTable(list)+certificateTable(list)+CertificateProblems(list))
	return err
}

// keyTable returns a table of the cluster's keys with their generation and rotation stage, or the reason why they
// cannot be read.
func keyTable(list status.CertificateList) string {
	if list.NoKeys != "" {
		return paragraph("Cannot read the key status: " + list.NoKeys)
	}

	const row = "%-16s  %-10v  %s\n"
	text := fmt.Sprintf(row, "KEY", "GENERATION", "STAGE")
	for _, k := range list.Keys {
		stage := string(k.Stage)
		switch {
		case k.Generation == 0: // the cluster has no such key, as with the optional kubelet CA
			continue
		case k.Stage != rotation.Done:
			stage += " (rotation in progress)"
		case k.Bridged:
			stage += " (cross-signed by an earlier CA)"
		}
		text += fmt.Sprintf(row, k.Name, k.Generation, stage)
	}
	return text
}

// CertificateRow is a table row for certificates with the same issuer and purpose. It embeds the certificate that
// expires first.
type CertificateRow struct {
	status.ListedCertificate
	Hosts map[string]bool
}

// CertificateRows groups readable certificates into rows, sorted by issuer. For each issuer, CAs come first. A row
// stands for the same file on all hosts, and shows the certificate that expires first.
func CertificateRows(all []status.ListedCertificate) []CertificateRow {
	rows := map[[5]string]CertificateRow{}
	for _, c := range all {
		if c.Problem != "" {
			continue
		}
		// The key is also the sort order: issuer, issuer's key, "ca" or "leaf", file, and the identity of a CA.
		key := [5]string{c.Issuer, c.IssuerKeyID, "leaf", CertificateName(c.Path)}
		if c.CA {
			key[2] = "ca"
			key[4] = c.Name + c.KeyID // a file can hold several CAs, and each gets its own row
		}

		row, known := rows[key]
		if !known {
			row.Hosts = map[string]bool{}
		}
		if !known || c.Until.Before(row.Until) {
			row.ListedCertificate = c
		}
		row.Hosts[c.Host] = true
		rows[key] = row
	}

	var list []CertificateRow
	compareKeys := func(a, b [5]string) int { return slices.Compare(a[:], b[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(rows), compareKeys) {
		list = append(list, rows[key])
	}
	return list
}

// CertificateName returns a short name for a certificate file, such as "etcd/peer", "admin.conf" or "kubelet-client".
func CertificateName(file string) string {
	if name, ok := strings.CutPrefix(file, credential.PKIDir+"/"); ok {
		return strings.TrimSuffix(name, ".crt")
	}
	return strings.TrimSuffix(path.Base(file), "-current.pem")
}

// certificateTable returns a table of the readable certificates, with a heading for each issuer.
func certificateTable(list status.CertificateList) string {
	const row = "%-32s  %5v  %-10s  %-11s  %s\n"
	const (
		maxIssuerWidth = 54
		maxNameWidth   = 30
	)
	var b strings.Builder
	lastHeading := ""
	for i, r := range CertificateRows(list.Certificates) {
		if i == 0 {
			fmt.Fprintf(&b, "\n"+row, "CERTIFICATE", "HOSTS", "EXPIRES", "USED BY", "RENEWED BY")
		}
		heading := "Signed by " + ui.Cut(r.Issuer, maxIssuerWidth) + keyHint(r.IssuerKeyID) + ":\n"
		if heading != lastHeading {
			b.WriteString(heading)
			lastHeading = heading
		}
		name := CertificateName(r.Path)

		// Add the key ID to an intermediate CA, which also appears in the table as an issuer.
		if r.CA && r.KeyID != r.IssuerKeyID {
			name += keyHint(r.KeyID)
		}
		fmt.Fprintf(&b, row, "  "+ui.Cut(name, maxNameWidth), len(r.Hosts), r.Until.Format(time.DateOnly),
			orDash(r.UsedBy), r.RenewedBy)
	}
	return b.String()
}

// keyHint returns a short key ID that distinguishes CAs with the same name.
func keyHint(id string) string {
	if id == "" {
		return ""
	}
	return fmt.Sprintf(" (key %.8s)", id)
}

// maxHosts is the number of hosts that are named for each problem with certificates.
const maxHosts = 20

// CertificateProblems returns one paragraph for each distinct problem, listing the affected hosts.
func CertificateProblems(list status.CertificateList) string {
	hostsByProblem := map[string][]string{}
	for _, c := range list.Certificates {
		var problem string
		switch {
		case c.State != status.Healthy:
			problem = "Error: " + c.Path + ": " + cmp.Or(c.Problem, "expired")
		case c.Near:
			problem = "Warning: " + c.Path + ": expires soon"
		default:
			continue
		}
		hostsByProblem[problem] = append(hostsByProblem[problem], c.Host)
	}

	text := ""
	for _, problem := range slices.Sorted(maps.Keys(hostsByProblem)) {
		text += paragraph(problem + ", on " + words.List(slices.Compact(hostsByProblem[problem]), maxHosts))
	}

	// Limit the number of unreachable hosts whose error is shown. The errors contain addresses, so they cannot be
	// merged.
	const maxReasons = 5
	unknown := slices.Sorted(maps.Keys(list.Unknown))
	for _, host := range unknown[:min(maxReasons, len(unknown))] {
		text += paragraph("Error: cannot read the certificates of " + host + ": " + list.Unknown[host])
	}

	if len(unknown) > maxReasons {
		text += paragraph("Error: also cannot read the certificates of " + words.List(unknown[maxReasons:], maxHosts))
	}
	if text == "" {
		return ""
	}
	return "\n" + text + "Run \"kubewright status\" for suggested fixes.\n"
}

// paragraph wraps text at 80 columns and indents the continuation lines.
func paragraph(text string) string {
	return strings.ReplaceAll(ui.Reflow(text, 78), "\n", "\n  ") + "\n"
}
