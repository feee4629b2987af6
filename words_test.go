package kubewright_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// oldWords are phrases that were once used for what engineers know by another name, which is said behind each.
var oldWords = map[string]string{
	`address(es)? that wanders?`:               "virtual IP",
	`back as (it|they) (was|were) found`:       "reset",
	`cluster that lives|living cluster`:        "running cluster",
	`[Cc]ertificate authorit`:                  "CA",
	`operator's computer`:                      "workstation",
	`(start|starts|started|starting) anew`:     "restarted",
	`\bin hand\b`:                              "in progress",
	`\boverrul(e|es|ed|ing)\b`:                 "override",
	`[Ll]ook twice`:                            "warnings",
	`[Bb]are machines?`:                        "fresh machines",
	`[Hh]ave Pods leave`:                       "drain",
	`mistake of this program`:                  "internal error: please report it",
	`[^d/] balancers? (of|in|on|is|are|has) `:  "load balancer",
	`[Tt]he network of Pods (is|does|works)`:   "Pod network",
	`key of encryption`:                        "encryption key",
	`of no use`:                                "invalid",
	`cannot be meant`:                          "invalid value",
	`silent hosts?`:                            "unreachable host",
	`how long packets may be`:                  "MTU",
	`way to Pods`:                              "route",
	`\banew\b`:                                 "again, restarted, re-created",
	`\b(is|are) no nodes?\b`:                   "without a Node object",
	`\bmend(s|ed)?\b`:                          "fix",
	`stands? in (the|their|its) way`:           "blocks",
	`ranges? of (Pods|Services)`:               "Pod CIDR, Service CIDR",
	`(files?|etcd|routers?|balancer) of yours`: "your own, external",
	`born with`:                                "fixed at creation",
	`nobody is there to`:                       "the client disconnected",
	`site without internet`:                    "air-gapped site",
	`power cut`:                                "power failure",
}

// onHosts is, by source file, text that is written into files on hosts. Rewording it would change them on every host.
var onHosts = map[string]string{
	"internal/component/controlplane/anonymous.go": "name a file of yours by",
	"internal/component/controlplane/audit.go":     "name a file of yours in",
	"internal/component/etcd/etcd.go":              "anew: with enough of them",
}

// TestWords holds code and documents to one language.
func TestWords(t *testing.T) {
	out, err := exec.Command("git", "ls-files", "*.go", "*.md").Output()
	if err != nil {
		t.Fatal(err)
	}
	files := strings.Fields(string(out))
	if len(files) < 100 {
		t.Fatalf("there are only %d files", len(files))
	}
	patterns := map[*regexp.Regexp]string{}
	for old, now := range oldWords {
		patterns[regexp.MustCompile(old)] = now
	}
	for _, file := range files {
		// Any change there changes bundles.
		if strings.HasPrefix(file, "distro/") || strings.HasPrefix(file, "internal/bundle/own/") {
			continue
		}
		// The first three write comments into files on hosts: another word there would change these on all.
		switch file {
		case "internal/component/hostprep/sysctl.go", "internal/component/loadbalancer/haproxy.go",
			"internal/component/loadbalancer/keepalived.go", "CHANGELOG.md", "words_test.go":
			continue
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Replace(string(b), onHosts[file], "", 1)
		for old, now := range patterns {
			if found := old.FindString(text); found != "" {
				t.Errorf("%s says %q; call it %q", file, found, now)
			}
		}
	}
}
