package redact

import "testing"

func FuzzLinesThatAreNotSearchedHaveNoSecret(f *testing.F) {
	for _, line := range []string{"a_pi.k-ey: x", "PassWord=x", "--pwd x", "Secret: x", "a token x", "credential=x",
		"Bearer x", "BASIC x", "my-auth: x", "cookie: x", "value: x", "values: x", "://a:b@c", "keydata: x",
		"eyJaaaaaaaa.bbbbbbbb.", "abcdef.abcdefghijklmnop", "/opt/aB3aB3aB3aB3aB3aB3aB/x", "plain: text"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		position, _ := secretIn(line)
		hasSecret := position != noSecret || maskWords(line) != line
		if hasSecret && !needsSearch(line) {
			t.Errorf("needsSearch(%q) = false, but the patterns find a secret", line)
		}
	})
}

func BenchmarkMaskUnit(b *testing.B) {
	const unit = "[Unit]\nDescription=kubelet: The Kubernetes Node Agent\nDocumentation=https://kubernetes.io/docs/\n" +
		"Wants=network-online.target\n[Service]\nExecStart=/usr/local/bin/kubelet\nRestart=always\nRestartSec=10\n" +
		"[Install]\nWantedBy=multi-user.target\n"
	for b.Loop() {
		Mask(unit)
	}
}
