package backups

import (
	"net/url"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

func TestSecretsOfStores(t *testing.T) {
	const password = `a $b%c@d:/"#`
	t.Setenv("SECRET", "secret")
	t.Setenv("TOKEN", "token")
	t.Setenv("PASSWORD", password)
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+`backup:
  s3:
  - bucket: temporary
    credentials: {username: key, passwordEnv: SECRET}
    sessionToken: {env: TOKEN}
    proxy: {url: "http://proxy:3128", credentials: {username: me, passwordEnv: PASSWORD}}
  - {bucket: role, instanceRole: true, proxy: {url: "http://proxy:3128"}}
`))
	if err != nil {
		t.Fatal(err)
	}

	c, err := cluster.Load(t.Context(), spec, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	temporary := StoreOf(c.Stores[0])
	role := StoreOf(c.Stores[1])
	proxy, err := url.Parse(temporary.Proxy)
	if err != nil {
		t.Fatal(err)
	}

	if got, _ := proxy.User.Password(); got != password || proxy.Host != "proxy:3128" ||
		temporary.SecretKey != "secret" || temporary.SessionToken != "token" || temporary.InstanceRole {
		t.Errorf("the store with temporary credentials is %+v", temporary)
	}
	if !role.InstanceRole || role.Proxy != "http://proxy:3128" {
		t.Errorf("the store with an instance role is %+v", role)
	}
	if got := c.Passwords(); !slices.Equal(got, []string{"secret", "token", password}) {
		t.Errorf("the secrets to remove from output are %q", got)
	}
}
