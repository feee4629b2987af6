package checkpoint

import "testing"

func TestOldRefusalsDoNotCount(t *testing.T) {
	const refused, started = `"Failed to start ContainerManager" err="start cpu manager error: why"`,
		`"Starting Kubelet Plugin Manager"`
	if got := refusal([]string{started, refused, "Kubelet version"}); got != "why" {
		t.Errorf("crash-looping kubelet: got %q", got)
	}
	if got := refusal([]string{refused, started}); got != "" {
		t.Errorf("kubelet that started successfully since: got %q", got)
	}
}
