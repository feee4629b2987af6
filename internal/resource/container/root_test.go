package container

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
		if got, own := RootIn([]byte(config)); got != want || own {
			t.Errorf("the root of %q is %q (own: %t), want %q", config, got, own, want)
		}
	}
}

func TestOwnRoot(t *testing.T) {
	for body, want := range map[string]string{
		"version = 4\nroot = \"/data/c\"\n":                "/data/c",
		"root = \"/data/\\\"c\\\"\"\n":                     `/data/"c"`,
		"[crio]\nroot = \"/data/o\"\nrunroot = \"/run\"\n": "/data/o",
		"version = 4\n":    "",
		"root='/edited'\n": "/edited",
	} {
		got, own := RootIn([]byte("# Kubewright wrote this\n" + body))
		if own != (want != "") || (own && got != want) {
			t.Errorf("the root of %q is %q (own: %t), want %q", body, got, own, want)
		}
	}
}

func TestOwnRootMovesAfterCommentsAreLost(t *testing.T) {
	config := []byte("disabled_plugins = ['io.containerd.internal.v1.opt']\n#root = '/old'\nroot = '/old'\n")
	if got, own := RootIn([]byte(withRoot(config, "/new"))); got != "/new" || !own {
		t.Errorf("the moved root of %q is %q (own: %t), want /new", config, got, own)
	}
}
