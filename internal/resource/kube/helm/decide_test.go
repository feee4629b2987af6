package helm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// historyOf returns a history with one revision per word. A word is a status. The suffix "!" marks a revision from a
// user's own helm, and "?" one without Kubewright's labels.
func historyOf(text string) (h history) {
	for i, word := range strings.Fields(text) {
		n := strconv.Itoa(i + 1)
		labels := map[string]string{"owner": "helm", "name": "web", "version": n,
			"status": strings.TrimRight(word, "!?")}
		if !strings.HasSuffix(word, "?") {
			labels[ChartLabel] = "web"
			labels[digestLabel] = "same"
			labels[revisionLabel] = n
		}
		if strings.HasSuffix(word, "!") {
			labels[revisionLabel] = strconv.Itoa(i)
		}
		h = append(h, revision{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "sh.helm.release.v1.web.v" + n,
			UID: types.UID(n), Labels: labels}})
	}
	return h
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		history, digest string
		action          action
		why             string
	}{
		{"", "same", install, ""},
		{"deployed", "same", repair, ""},
		{"superseded failed deployed", "same", repair, ""},
		{"deployed", "other", upgrade, ""},
		{"failed", "same", install, "failed"},
		{"failed pending-install", "same", install, "interrupted"},
		{"deployed failed", "same", upgrade, "failed"},
		{"deployed pending-upgrade", "same", upgrade, "interrupted"},
		{"superseded pending-upgrade", "same", upgrade, "interrupted"},
		{"uninstalling", "same", install, "interrupted"},
		{"superseded uninstalling", "same", upgrade, "interrupted"},
		{"superseded uninstalled", "same", install, "uninstalled"},
		{"superseded deployed!", "same", upgrade, "did not create revision 2"},
		{"deployed pending-upgrade!", "same", refuse, "delete secret sh.helm.release.v1.web.v2"},
		{"deployed?", "same", refuse,
			"--namespace shop label secret --selector owner=helm,name=web kubewright.dev/chart=web"},
		{"deployed pending-upgrade?", "same", refuse, "was not installed by Kubewright"},
	} {
		h := historyOf(c.history)
		d := decide(&releaseState{Entry: shopWeb, history: h, proof: recorded, record: record{Latest: len(h)}},
			c.digest)
		if d.action != c.action || !strings.Contains(d.why, c.why) || (c.why == "" && d.why != "") {
			t.Errorf("%q with the %s digest: got %v, want %s because of %q", c.history, c.digest, d, c.action, c.why)
		}
	}
}

func TestUpgradeBase(t *testing.T) {
	for revisions, want := range map[string]int{"": 0, "failed": 0, "superseded deployed failed": 2,
		"superseded uninstalling": 2, "superseded failed pending-upgrade": 3, "superseded uninstalled": 0} {
		if r, found := historyOf(revisions).upgradeBase(); r.number() != want || found != (want > 0) {
			t.Errorf("%q: got revision %d, %t; want %d", revisions, r.number(), found, want)
		}
	}
}

func TestBusyUntil(t *testing.T) {
	here := Runner{Host: "cp1"}
	elsewhere := Runner{Host: "cp2"}
	deadline := time.Unix(1000, 0)
	for _, c := range []struct {
		status string
		by     Runner
		want   time.Time
	}{
		{"pending-install", here, time.Time{}},
		{"pending-install", elsewhere, deadline.Add(clockSkew)},
		{"uninstalling", elsewhere, deadline.Add(clockSkew)},
		{"failed", elsewhere, time.Time{}},
		{"deployed", elsewhere, time.Time{}},
	} {
		latest := historyOf(c.status).latest()
		latest.Labels = with(latest.Labels, c.by.claim(deadline))
		if got := here.busyUntil(latest); !got.Equal(c.want) {
			t.Errorf("%s on %s: got %v, want %v", c.status, c.by.Host, got, c.want)
		}
	}
}

func TestValueChanges(t *testing.T) {
	got := fmt.Sprint(valueChanges("values", parseYAML(t, "{same: 1, db: {password: old, user: u}, gone: [1]}"),
		parseYAML(t, "{same: 1, db: {password: new, user: u}, added: {a: x}}")))
	want := "[values.added.a: none → (not shown) values.db.password: (not shown) → (changed, not shown) " +
		"values.gone: (not shown) → none]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
