package gather

import "testing"

func TestContainerdRoot(t *testing.T) {
	const usual = "/var/lib/containerd"
	for config, want := range map[string]string{
		"": usual,
		"disabled_plugins = [\"cri\"]\n#root = \"/old\"\n": usual,
		"root = \"\"\n": usual,
		"version = 2\n[plugins.x]\n  root = \"/plugin\"\n": usual,
		"version = 2\r\n\troot=\"/data/c/\" # moved\r\n":   "/data/c",
		"imports = []\n'root' = '/data/a=b'\n[grpc]\n":     "/data/a=b",
	} {
		if got := containerdRoot(config); got != want {
			t.Errorf("the root of %q is %q, want %q", config, got, want)
		}
	}
}
