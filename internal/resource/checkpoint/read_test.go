package checkpoint

import "testing"

func TestOldRefusalsDoNotCount(t *testing.T) {
	const refused, started = `"Failed to start ContainerManager" err="start cpu manager error: why"`,
		`"Starting Kubelet Plugin Manager"`
	if got := refusal([]string{started, refused, "Kubelet version"}); got != "why" {
		t.Errorf("of a kubelet that crash-loops it finds %q", got)
	}
	if got := refusal([]string{refused, started}); got != "" {
		t.Errorf("of a kubelet that has run since it finds %q", got)
	}
}
