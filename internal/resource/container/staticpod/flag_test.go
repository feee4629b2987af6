package staticpod

import (
	"slices"
	"testing"
)

// A user's flag replaces Kubewright's value, but list flags keep the entries that the cluster needs.
func TestFlagsOfTheUser(t *testing.T) {
	const cluster = "https://kubernetes.default.svc.cluster.local"
	for _, c := range []struct {
		name, own, users string
		want             []string
	}{
		{"v", "2", "4", []string{"4"}},
		{"v", "", "", []string{""}},
		{"kubelet-preferred-address-types", "InternalIP,Hostname", "Hostname", []string{"Hostname"}},
		// The flag above is replaced instead of merged, because its order matters.
		{"enable-admission-plugins", "NodeRestriction", "AlwaysPullImages",
			[]string{"AlwaysPullImages,NodeRestriction"}},
		{"enable-admission-plugins", "NodeRestriction", "NodeRestriction,AlwaysPullImages",
			[]string{"NodeRestriction,AlwaysPullImages"}},
		{"enable-admission-plugins", "", "AlwaysPullImages", []string{"AlwaysPullImages"}},
		{"authorization-mode", "Node,RBAC", "Webhook", []string{"Webhook,Node,RBAC"}},
		{"controllers", "*,bootstrapsigner,tokencleaner", "-nodeipam",
			[]string{"-nodeipam,*,bootstrapsigner,tokencleaner"}},
		{"controllers", "*,bootstrapsigner,tokencleaner", "*,-tokencleaner",
			[]string{"*,-tokencleaner,bootstrapsigner"}},
		{"feature-gates", "InitialCorruptCheck=true", "LeaseCheckpoint=true",
			[]string{"LeaseCheckpoint=true,InitialCorruptCheck=true"}},
		{"feature-gates", "InitialCorruptCheck=true", "InitialCorruptCheck=false",
			[]string{"InitialCorruptCheck=false"}},
		{"service-account-issuer", cluster, "https://a.example, https://b.example", []string{"https://a.example",
			"https://b.example", cluster}},
		{"service-account-issuer", cluster, cluster + ",https://a.example", []string{cluster, "https://a.example"}},
	} {
		if got := Values(c.name, c.own, c.users); !slices.Equal(got, c.want) {
			t.Errorf("Values(%s, %s, %s) = %q; want %q", c.name, c.own, c.users, got, c.want)
		}
	}

	got := Command("kube-apiserver", map[string]string{"service-account-issuer": cluster, "secure-port": "6443"},
		map[string]string{"service-account-issuer": "https://a.example", "v": "4"})
	if want := []string{"kube-apiserver", "--secure-port=6443", "--service-account-issuer=https://a.example",
		"--service-account-issuer=" + cluster, "--v=4"}; !slices.Equal(got, want) {
		t.Errorf("Command = %q; want %q", got, want)
	}
}
