package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	cacheAddress = "169.254.20.10"
	cacheUnit    = " kubewright-dns-cache.service"
)

// libraries maps the C libraries whose resolvers are tested to their compilers.
var libraries = map[string]string{"glibc": "gcc", "musl": "musl-gcc"}

// checkDNSCache checks lookups from Pods while the DNS cache is running, dead, restarting, and turned off and on.
func (o operator) checkDNSCache(t *testing.T) {
	dir := t.TempDir()
	for library, compiler := range libraries {
		must(t, compiler, "-static", "-o", filepath.Join(dir, library), "testdata/lookup.c")
	}
	o.write(t, filepath.Join(dir, "Corefile"), ".:53 {\n template ANY ANY {\n  rcode NXDOMAIN\n }\n}\n")
	o.copyTo(t, "m2", dir, "/srv")
	o.hostProgram(t, "client", `[/testserver, serve, "8080"]`, "")
	// Run a resolver on all of the host's addresses that returns NXDOMAIN for every name.
	o.on(t, "m2", "systemd-run --unit=site-resolver /opt/kubewright/images/coredns-*/coredns -conf /srv/Corefile")
	o.eventuallyOn(t, "m2", "the host's resolver", "ss -Hlun sport = 53", "*:53")
	o.checkCachedLookups(t, "with the cache")

	o.on(t, "m2", "systemctl kill --signal=KILL"+cacheUnit+"; systemctl stop"+cacheUnit)
	o.checkLookups(t, "with the cache killed")
	if r := o.run(t, "status"); r.code == 0 || !strings.Contains(r.stdout, cacheUnit) ||
		!strings.Contains(r.stdout, "no response from the DNS cache") {
		t.Errorf("with the cache killed, status exited with %d:\n%s", r.code, r.stdout)
	}
	o.on(t, "m2", "nft delete table inet kubewright_dns && ip address delete "+cacheAddress+"/32 dev lo")
	o.must(t, "apply", "--yes")
	// The node was tested before its repair too, and those queries were tracked. conntrack fails if it finds none.
	o.try(t, "m2", "/opt/kubewright/bin/conntrack -D -d "+cacheAddress)
	o.checkCachedLookups(t, "after a repair")

	o.machines(t, "kill", "m2")
	o.machines(t, "start", "m2")
	o.eventually(t, "the Pod to be back", kubectl+"exec client -- /srv/glibc kubernetes.default 1000", " 0 failed")
	o.checkCachedLookups(t, "after a boot")
	if mask := o.on(t, "m2", "sysctl -n net.ipv4.icmp_ratemask"); mask != "6160" {
		t.Errorf("after a reboot, ICMP rejections are rate-limited: the mask is %s", mask)
	}
	o.toggleDNSCache(t)
}

// toggleDNSCache turns the cache off and on while Pods keep running with their old resolv.conf.
func (o operator) toggleDNSCache(t *testing.T) {
	t.Helper()
	turn := func(on bool, note string) {
		o.writeNodeServices(t, on)
		if said := o.must(t, "plan"); !strings.Contains(strings.Join(strings.Fields(said), " "), note) {
			t.Errorf("the plan does not contain %q:\n%s", note, said)
		}
		o.must(t, "apply", "--yes")
	}

	o.checkLookupsDuring(t, "while the cache restarts and is turned off", func() {
		o.on(t, "m2", "systemctl restart"+cacheUnit)
		turn(false, "nodes keep the previous DNS cache address "+cacheAddress)
		o.checkLookups(t, "with the cache off")
	})

	o.kube(t, "delete pod client")
	o.must(t, "apply", "--yes")
	if left := o.on(t, "m2", "{ ip address; nft list tables; ss -Hltn; sysctl net.ipv4.icmp_ratemask; } | "+
		"grep -E '"+cacheAddress+"|kubewright_dns|:1027[1-4]|= 6160' || true"); left != "" {
		t.Errorf("no Pod uses the cache address any more, but these remain:\n%s", left)
	}
	o.checkLookupsDuring(t, "while the cache is turned on", func() { turn(true, "existing Pods switch to it") })
	o.hostProgram(t, "client", `[/testserver, serve, "8080"]`, "")
	o.checkCachedLookups(t, "with the cache on again")
	o.must(t, "status")
}

// checkLookups checks that each resolver can look up a Service and a name from the user's Corefile.
func (o operator) checkLookups(t *testing.T, when string) {
	t.Helper()
	for library := range libraries {
		for _, args := range []string{"kubernetes.default 1000", "db.site.test. 10"} {
			r := o.try(t, "m1", kubectl+"exec client -- /srv/"+library+" "+args)
			testlog.Printf(t, "%s, %s: %s", when, library, r.Stdout)
			if r.ExitCode != 0 {
				t.Errorf("%s: %s failed to look up %s: %s", when, library, args, r.Stderr)
			}
		}
	}
}

// checkCachedLookups is like checkLookups, and also checks that the cache answered and that the queries bypassed
// conntrack.
func (o operator) checkCachedLookups(t *testing.T, when string) {
	t.Helper()
	o.checkLookups(t, when)
	_, metrics := o.scrape(t, "GET", "m2", "/metrics/node-local-dns", metricsPassword)
	if !regexp.MustCompile(`(?m)^coredns_cache_hits_total.*"success".* \d{4,}$`).MatchString(metrics) {
		t.Errorf("%s: the cache has fewer than 1,000 hits", when)
	}
	if tracked := o.on(t, "m2", "/opt/kubewright/bin/conntrack -L -d "+cacheAddress); tracked != "" {
		t.Errorf("%s, conntrack has %.300s", when, tracked)
	}
}

// checkLookupsDuring starts a Pod for each resolver and checks that none of their lookups fails during a change.
func (o operator) checkLookupsDuring(t *testing.T, when string, change func()) {
	t.Helper()
	for library := range libraries {
		o.hostProgram(t, library, `[/srv/`+library+`, kubernetes.default, "0"]`, "restartPolicy: Never")
	}

	change()
	for library := range libraries {
		last := "logs --tail=1 " + library
		o.eventually(t, "another report", kubectl+last+" | grep -vxF '"+o.kube(t, last)+"'", "lookups")
		said := o.kube(t, last)
		testlog.Printf(t, "%s, %s: %s", when, library, said)
		if !strings.Contains(said, " 0 failed") {
			t.Errorf("%s, lookups of %s failed or were slow", when, library)
		}
	}

	o.kube(t, "delete pod glibc musl")
}
