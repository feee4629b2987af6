package kubeconfig

import "testing"

func TestServerURL(t *testing.T) {
	for address, want := range map[string]string{
		"10.0.0.11": "https://10.0.0.11:6443", "k8s.example.com": "https://k8s.example.com:6443",
		"k8s.example.com:443": "https://k8s.example.com:443",
		"fd00::11":            "https://[fd00::11]:6443", "[fd00::11]:443": "https://[fd00::11]:443",
		"https://k8s.example.com/":          "https://k8s.example.com",
		"https://rancher.example.com/k8s/a": "https://rancher.example.com/k8s/a", "http://k8s.example.com": "",
		"https://u:p@k8s.example.com": "", "a b": "", "https://": "",
	} {
		if got, err := ServerURL(address, 6443); got != want || (err == nil) == (want == "") {
			t.Errorf("%s: %q, %v; want %q", address, got, err, want)
		}
	}
}
