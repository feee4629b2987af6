package localstorage

import (
	"testing"

	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
)

func TestSteps(t *testing.T) {
	steps, findings := Steps(addonstest.Input(t, addonstest.OneWorker+
		"addons: {localStorage: {enabled: true, directory: /srv/volumes}}"))
	addonstest.Golden(t, "standard", steps, findings)
}
