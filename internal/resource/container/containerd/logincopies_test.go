package containerd

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestPasswordsLeaveTheBackup(t *testing.T) {
	const hosts = "[host.'mirror']\n[host.'r#login']\n[host.'r#login'.header]\nAuthorization = 'Basic secret'\n"
	c := LoginCopies{Dir: "/backup"}
	for name, remove := range map[string]func(*resource.Env) error{
		"apply": func(env *resource.Env) error { return resource.Ensure(t.Context(), env, c) },
		"undo":  func(env *resource.Env) error { return c.Undo(t.Context(), env, resource.Observed{}) },
		"empty": func(env *resource.Env) error { return c.Empty(t.Context(), env, resource.Observed{}) },
	} {
		t.Run(name, func(t *testing.T) {
			env := hosttest.New("m1", &hosttest.Contents{}).Env(nil)
			resourcetest.WriteFile(t, env, "/backup/r/hosts.toml", hosts)
			resourcetest.WriteFile(t, env, "/backup/invalid/hosts.toml", hosts+"[")
			resourcetest.WriteFile(t, env, "/backup/README", "text")
			if err := remove(env); err != nil {
				t.Fatal(err)
			}

			got := resourcetest.Content(t, env, "/backup/r/hosts.toml") +
				resourcetest.Content(t, env, "/backup/invalid/hosts.toml")
			if strings.Contains(got, "secret") || !strings.Contains(got, "mirror") {
				t.Errorf("the backup has %q; want the mirror, and no password", got)
			}
			if o, err := c.Observe(t.Context(), env); err != nil || len(c.Diff(o)) > 0 {
				t.Errorf("afterwards, Observe() = %+v, %v; want no difference", o, err)
			}
		})
	}
}
