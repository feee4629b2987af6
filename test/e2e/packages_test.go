package e2e

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// fakeTimesyncd is a script that builds and installs a stand-in for the systemd-timesyncd package, adds it to the
// machine's package sources, and edits its configuration as an administrator would.
const fakeTimesyncd = `set -e
d=/root/keeper; mkdir -p $d/DEBIAN $d/etc/systemd/timesyncd.conf.d $d/lib/systemd/system $d/lib/systemd
cat >$d/DEBIAN/control <<.
Package: systemd-timesyncd
Version: 252.1-1
Architecture: all
Maintainer: Nobody <nobody@example.com>
Provides: time-daemon
Conflicts: time-daemon
Replaces: time-daemon
Description: something that keeps the clock
 It does not.
.
cat >$d/lib/systemd/system/systemd-timesyncd.service <<.
[Service]
ExecStart=sleep infinity
[Install]
WantedBy=multi-user.target
.
echo NTP=a >$d/etc/systemd/timesyncd.conf
echo NTP=a >$d/etc/systemd/timesyncd.conf.d/same.conf
printf '%s\n' /etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d/same.conf >$d/DEBIAN/conffiles
printf '#!/bin/sh\nsystemctl daemon-reload\ndeb-systemd-helper enable systemd-timesyncd.service\ndeb-systemd-invoke start systemd-timesyncd.service\n' >$d/DEBIAN/postinst
printf '#!/bin/sh\n[ "$1" != remove ] || deb-systemd-invoke stop systemd-timesyncd.service\n' >$d/DEBIAN/prerm
printf '#!/bin/sh\nsystemctl daemon-reload\n' >$d/DEBIAN/postrm
chmod 755 $d/DEBIAN/p*
dpkg-deb --build $d /root/keeper.deb
dpkg --install /root/keeper.deb
cp /root/keeper.deb /srv; cd /srv
{ cat $d/DEBIAN/control; printf 'Filename: ./keeper.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s keeper.deb) "$(sha256sum keeper.deb)"; } >Packages
echo 'deb [trusted=yes] file:/srv ./' >/etc/apt/sources.list
apt-mark auto systemd-timesyncd
echo NTP=mine >>/etc/systemd/timesyncd.conf`

// withFile serves one file's content in addition to a bundle's blobs.
type withFile struct {
	blobsOf
	file files.File
}

func (w withFile) Open(digest string) (io.ReadCloser, error) {
	if digest == w.file.Digest {
		return io.NopCloser(bytes.NewReader(w.file.Content)), nil
	}
	return w.blobsOf.Open(digest)
}

// TestPackagesReplace replaces systemd-timesyncd with chrony, using only the bundle, and then restores it in two ways:
// from the machine's sources once chrony is no longer wanted, and during a reset from the file that the first release
// stored.
func TestPackagesReplace(t *testing.T) {
	f := newFixture(t, "replace")
	f.machines(t, "up", "--count", "1")
	f.on(t, "m1", fakeTimesyncd)
	data := os.Getenv("XDG_DATA_HOME")
	if home, err := os.UserHomeDir(); data == "" && err == nil {
		data = filepath.Join(home, ".local", "share") // where make stores the bundles
	}

	store, err := bundle.Open(filepath.Join(data, "kubewright", "bundles"))
	if err != nil {
		t.Fatal(err)
	}
	all, err := store.List(t.Context())
	if err != nil || len(all) == 0 {
		t.Fatal(err, "there is no bundle: make bundles")
	}

	packages := ospackage.Packages{Names: []string{"chrony"}, Dir: bundle.PackagesDir, Replace: timesync.Replaces()}
	for _, p := range all[0].Parts {
		for _, b := range p.Blobs {
			if b.MediaType == bundle.RepositoryLayer {
				packages.Repository = b.Digest.String()
			}
		}
	}

	r := newLauncher(t, f).launch("root", "")
	if r.err != nil {
		t.Fatal(r.err)
	}

	config := files.NewFile("/etc/chrony/chrony.conf", "server 198.51.100.1\n")
	client, err := agent.Connect(t.Context(), "m1", r.stream, withFile{blobsOf{store}, config}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	if busy, err := client.Lock(t.Context(), agent.Holder{Run: "test", Who: "somebody", From: "here", Since: time.Now(),
		Doing: "apply"}); busy != nil || err != nil {
		t.Fatal(busy, err)
	}

	// Snapshot the state of dpkg, apt, systemd and the configuration, and all files except those that programs update
	// on their own.
	const look = `dpkg-query --show --showformat '${Package} ${Version} ${db:Status-Abbrev}\n'; apt-mark showauto; dpkg --verify --verify-format rpm | grep -v /var/log/apt || true
systemctl is-enabled systemd-timesyncd.service; systemctl is-active systemd-timesyncd.service; cat /etc/systemd/timesyncd.conf
dpkg-query --show --showformat '${Conffiles}\n' systemd-timesyncd | grep same; dpkg --listfiles systemd-timesyncd | sort
find /etc /usr /var/lib/systemd /var/lib/chrony -not -name '*-' -not -path '*/ld.so.cache' -not -path '*/random-seed' -not -path '/var/lib/systemd/timers*' -printf '%p %m %u %g\n' | sort; cat /etc/passwd /etc/group`
	before := f.on(t, "m1", look+" || true")
	step := plan.Step{StepID: plan.StepID{Host: "m1", Name: "packages"}, Resources: []resource.Resource{packages}}

	// A step that depends on the package, as in the timesync component.
	later := plan.Step{StepID: plan.StepID{Host: "m1", Name: "clock"}, Resources: []resource.Resource{config,
		systemd.Unit{Name: "chrony.service", Enabled: true}}}
	progress := func(p agent.Progress) { testlog.Printf(t, "%+v", p) }
	apply := func(steps ...plan.Step) {
		t.Helper()
		for _, s := range steps {
			if err := client.Apply(t.Context(), s, progress); err != nil {
				t.Fatal(err)
			}
		}
	}

	o, err := client.Observe(t.Context(), []plan.Step{step})
	if err != nil {
		t.Fatal(err)
	}
	if got := packages.Diff(o.Resources[packages.ID().String()]); len(got) != 2 ||
		got[1].String() != "systemd-timesyncd: installed → removed (chrony replaces it)" {
		t.Errorf("the plan is %v", got)
	}

	apply(step, later)
	if got := f.on(t, "m1",
		"dpkg-query --show --showformat '${db:Status-Status} ' chrony systemd-timesyncd; systemctl is-active "+
			"systemd-timesyncd || true; cat /etc/systemd/timesyncd.conf"); got != "installed config-files inactive\n"+
		"NTP=a\nNTP=mine" {
		t.Errorf("got state %q", got)
	}

	// The package database must be consistent for ordinary updates.
	f.on(t, "m1", "apt-get check && dpkg --audit")
	apply(step, later)

	// chrony is no longer wanted. It is removed either before its dependent resources, as in a plan, or after them.
	fewer := step
	less := ospackage.Packages{Names: []string{"tar"}, Dir: packages.Dir, Repository: packages.Repository}
	fewer.Resources = []resource.Resource{less}
	for _, first := range []bool{true, false} {
		o, err := client.Observe(t.Context(), []plan.Step{fewer})
		if err != nil {
			t.Fatal(err)
		}
		var changes []string
		for _, c := range less.Diff(o.Resources[less.ID().String()]) {
			changes = append(changes, c.String())
		}

		for _, want := range []string{"chrony: installed → removed (no longer needed)",
			"systemd-timesyncd: removed → installed (chrony is removed)"} {
			if !slices.Contains(changes, want) {
				t.Errorf("the plan is %q", changes)
			}
		}

		if first {
			apply(fewer)
		}
		if err := client.Remove(t.Context(), o.Removals, progress); err != nil {
			t.Fatal(err)
		}

		if !first {
			apply(fewer)
		}
		if after := f.on(t, "m1", look+" || true"); after != before {
			t.Errorf("without chrony (package removed first: %t), the state differs from the original:\n%s", first,
				strings.Join(resource.UnmaskedDiff(before, after), "\n"))
		}

		o, err = client.Observe(t.Context(), []plan.Step{fewer})
		if err != nil || len(o.Resources)+len(o.Removals) > 0 {
			t.Errorf("changes remain: %+v, %v", o, err)
		}
		f.on(t, "m1", "apt-get check && dpkg --audit")
		apply(step, later)
	}

	// Simulate a host set up by the first Kubewright release, which did not record the names of the requested packages
	// in packages.json.
	f.on(t, "m1", `cd /var/lib/kubewright && sed -i 's/"names":[^]]*],//' packages.json && mkdir replaced &&
mv /srv/keeper.deb replaced/systemd-timesyncd.deb && : >/srv/Packages`)
	if err := client.Reset(t.Context(), progress); err != nil {
		t.Fatal(err)
	}
	if after := f.on(t, "m1", look+" || true"); after != before {
		t.Errorf("after a reset, the state differs from the original:\n%s", strings.Join(resource.UnmaskedDiff(before, after), "\n"))
	}

	// With neither a source nor a stored file, the first reset fails and the second one succeeds.
	apply(step, later)
	if err := client.Reset(t.Context(), progress); err == nil ||
		!strings.Contains(err.Error(), "cannot reinstall the replaced package systemd-timesyncd") {
		t.Errorf("without a source, Reset returned %v", err)
	}
	if err := client.Reset(t.Context(), progress); err != nil {
		t.Error(err)
	}
}
