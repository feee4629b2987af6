package gather

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestRegistryFacts(t *testing.T) {
	password := strings.Repeat("A2", 13)
	for name, c := range map[string]struct {
		password, settings, users string
		want                      facts.Registry
	}{
		"before projects existed": {settings: `{"host":"r1"}`, users: `{"b":{"push":true},"a":{"push":true},"c":{}}`,
			want: facts.Registry{Installed: true, Public: true, UndecidedUsers: []string{"a", "b"}}},
		"decided": {password: password + "\n", settings: `{"host":"r1","private":true,"mirrored":["a/b"]}`,
			users: `{"a":{"admin":true},"b":{"projects":["a"]}}`,
			want:  facts.Registry{NodePassword: password, Installed: true, Mirrored: []string{"a/b"}}},
		// Otherwise, a rollback of "public: true" would leave the registry open.
		"declared public": {settings: `{"host":"r1","declaredPublic":true}`, want: facts.Registry{Installed: true}},
		"damaged":         {password: password[:9], settings: `{"host":"r1",`, users: `{"a":{"push":true}}`},
	} {
		env := hosttest.New("m", nil).Env(nil)
		for path, text := range map[string]string{facts.RegistryPasswordFile: c.password,
			registry.SettingsPath: c.settings, registry.UsersPath: c.users} {
			if err := env.Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
		}
		f, _ := Facts(t.Context(), env) // some other facts are unavailable on a fake machine
		if !reflect.DeepEqual(f.Registry, c.want) {
			t.Errorf("%s: the facts are %+v; want %+v", name, f.Registry, c.want)
		}
		if encoded, err := json.Marshal(f); err != nil || strings.Contains(string(encoded), password) {
			t.Errorf("%s: the encoded facts are %s, %v; want them without the password", name, encoded, err)
		}
	}
}
