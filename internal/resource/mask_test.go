package resource

import "testing"

func TestMaskRemovesTheDigestOfAManifestWithSecrets(t *testing.T) {
	const annotation = "    kubewright.dev/manifest: 424bdf1dac1599a4\n"
	for text, want := range map[string]string{
		annotation + "- --token=tiger\n": "    kubewright.dev/manifest: …\n- --token=(not shown)\n",
		annotation:                       annotation,
	} {
		if got := Mask(text); got != want {
			t.Errorf("Mask(%q) = %q; want %q", text, got, want)
		}
	}
}
