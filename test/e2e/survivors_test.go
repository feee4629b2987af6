package e2e

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestSurvivors loses the only control plane host of a cluster whose worker survives.
func TestSurvivors(t *testing.T) {
	f, o := newHosts(t, "survivors", 2)
	o.writeFile(t, "cluster.yaml", o.fileOf(t, "m1", "m2")+"backup: {disabled: true}\n")
	o.must(t, "apply", "--yes")

	f.machines(t, "kill", "m1")
	checkSparesSurvivors(t, o, "m1 is unreachable")

	f.machines(t, "reset", "m1")
	o.trustKeys(t)
	const noBackup = ""
	checkNamesRestore(t, o, noBackup)
	for _, flags := range []string{"--force --cluster e2e", "--limit m1", "--exclude m2"} {
		o.exits(t, 1, "apply --yes "+flags, "m2 still belongs to cluster e2e", "kubewright restore newest")
	}
	if left := o.on(t, "m1", "ls -d /etc/kubernetes /var/lib/kubewright/identity.json 2>/dev/null; true"); left != "" {
		t.Errorf("the refused applies left files on m1:\n%s", left)
	}

	// The manual's way to a new cluster.
	o.must(t, "reset", "--all", "--yes")
	o.must(t, "plan")
}

// checkNamesRestore checks the advice of all commands while the control plane hosts are fresh and workers survive.
// backupName is the newest backup that they can find without reading a secret, or empty if there is none.
func checkNamesRestore(t *testing.T, o operator, backupName string) {
	t.Helper()
	backup := "The newest backup found is " + backupName
	if backupName == "" {
		backup = "kubewright restore FILE"
	}
	checkSparesSurvivors(t, o, "the control plane is lost", "kubewright restore newest", backup)
}

// harmfulAdvice matches what no command may print while only workers know the cluster.
var harmfulAdvice = regexp.MustCompile(`(?i)another cluster|kubewright (reset|apply)|reset (it|the)`)

// checkSparesSurvivors checks that each command that describes the cluster prints the given texts, and no harmful
// advice.
func checkSparesSurvivors(t *testing.T, o operator, texts ...string) {
	t.Helper()
	for _, command := range []string{"plan", "apply --yes", "status", "doctor", "dashboard --out -"} {
		r := o.run(t, strings.Fields(command)...)
		printed := r.stdout + r.stderr
		if strings.HasPrefix(command, "dashboard") { // its exit code does not depend on the cluster's health
			printed = textOfPage(printed)
		} else if r.code != 1 {
			t.Errorf("%s exits with %d, want 1", command, r.code)
		}

		testlog.Print(t, printed)
		mentions(t, printed, texts...)
		if advice := harmfulAdvice.FindString(strings.Join(strings.Fields(printed), " ")); advice != "" {
			t.Errorf("%s prints %q", command, advice)
		}
	}
}

var markup = regexp.MustCompile(`(?s)<style.*?</style>|<script.*?</script>|<[^>]*>`)

// textOfPage returns the words of an HTML page.
func textOfPage(page string) string {
	return strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(page, " "))), " ")
}
