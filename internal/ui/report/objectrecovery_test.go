package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
)

func TestObjectRecoveryPreviewIsShortAndExplainsEachReason(t *testing.T) {
	now := time.Now()
	r := operation.ObjectRecovery{Backup: "prod-1", BackupTime: now.Add(-3 * time.Hour)}
	for i := range 300 {
		r.Recovered = append(r.Recovered, objectrecovery.Object{Kind: "ConfigMap", Name: fmt.Sprint("c", i)})
	}
	r.Recovered = append(r.Recovered, objectrecovery.Object{Kind: "ConfigMap", Name: "last", Message: "is special"})
	want := []string{"backup prod-1, taken 3h ago", "c14, c15 and 284 more\n", "last: is special",
		"--full"}
	for _, reason := range objectrecovery.Reasons() {
		r.Skipped = append(r.Skipped, objectrecovery.Object{Kind: "Widget", Name: string(reason), Reason: reason})
		want = append(want, "Widget  "+string(reason))
		if skipExplanations[reason].cause == "" {
			t.Errorf("the reason %s has no explanation", reason)
		}
	}

	for full, parts := range map[bool][]string{false: want, true: {"c298, c299\n"}} {
		var out strings.Builder
		if err := ObjectRecoveryPreview(&out, r, objectrecovery.Request{}, now, full); err != nil {
			t.Fatal(err)
		}
		for _, part := range parts {
			if !strings.Contains(out.String(), part) {
				t.Errorf("with full = %t, the preview lacks %q:\n%s", full, part, &out)
			}
		}
	}
}
