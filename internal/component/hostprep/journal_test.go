package hostprep

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func TestJournalSizeLeaveSetsNoLimit(t *testing.T) {
	for size, end := range map[string]string{"1G": "=persistent\nSystemMaxUse=1G\n", "leave": "=persistent\n"} {
		got := string(journal(v1alpha1.HostPreparation{JournalSize: size})[1].(files.File).Content)
		if !strings.HasSuffix(got, end) {
			t.Errorf("%s gives:\n%s", size, got)
		}
	}
}
