package gather

import (
	"testing"

	"github.com/kubewright/kubewright/internal/host/registry"
)

// Otherwise, a rollback of "public: true" would leave the registry open.
func TestDeclaredPublicAccessIsNotInherited(t *testing.T) {
	for settings, want := range map[string]bool{
		`{"host":"r1"}`: true, `{"host":"r1","declaredPublic":true}`: false, `{"host":"r1","private":true}`: false,
	} {
		if got := gather(t, map[string]string{registry.SettingsPath: settings}).Registry.Public; got != want {
			t.Errorf("with the settings %s, Public = %t; want %t", settings, got, want)
		}
	}
}
