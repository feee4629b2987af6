package gather

import (
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
)

// caFiles lists the files in which Go programs look for the host's trusted CAs (crypto/x509, root_linux.go).
var caFiles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
	"/etc/ssl/ca-bundle.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem"}

// programs fills in the host's package manager and packages, and which required binaries are missing.
func (g *gatherer) programs(f *facts.Host) {
	switch {
	case g.exists("/usr/bin/apt-get"):
		f.Packages = "apt"
	case g.exists("/usr/bin/dnf"):
		f.Packages = "dnf"
	case g.exists("/usr/bin/zypper"):
		f.Packages = "zypper"
	}

	f.Chrony = g.exists("/usr/sbin/chronyd")
	programs := []string{facts.Nft, facts.AppArmorParser, facts.Mount, facts.Modprobe, facts.MkfsExt4, facts.HAProxy,
		facts.Keepalived, facts.IP}
	f.Lacks = slices.DeleteFunc(programs, g.hasProgram)
	if !slices.ContainsFunc(caFiles, g.exists) {
		f.Lacks = append(f.Lacks, facts.CACertificates)
	}

	// List the packages that Kubewright installed and, on a host that is not in a cluster yet, all packages.
	var err error
	f.Brought, err = ospackage.Brought(g.ctx, g.env)
	g.recordError(err)
	if f.Identity.Cluster == "" && f.Packages != "" {
		// Ignore the error: a host on which Kubewright installs no packages works without its package database.
		f.Installed, _ = ospackage.Installed(g.ctx, g.env, f.Packages)
	}
}

func (g *gatherer) hasProgram(name string) bool {
	if path.IsAbs(name) {
		return g.exists(name)
	}
	return slices.ContainsFunc(strings.Split(facts.SystemPath, ":"),
		func(dir string) bool { return g.exists(path.Join(dir, name)) })
}
