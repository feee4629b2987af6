package exporter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestDifferencesAreCountedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &host{t: t, env: hosttest.New("m", nil).Env(nil)}
		var err error
		if h.handler, err = newHandler(t.Context(), h.env, []Subject{Installed}); err != nil {
			t.Fatal(err)
		}
		const cni = "/etc/cni/net.d/10.conflist"
		if err := owned.NewList(h.env.Files).Add(files.NewFile(cni, "{}"), resource.Observed{}); err != nil {
			t.Fatal(err)
		}
		h.expect(`installed_differences{essential="true"} 1`, `installed_differences{essential="false"} 0`)

		h.write(cni, "{}")
		h.expect(`installed_differences{essential="true"} 1`)
		time.Sleep(compareInterval)
		h.expect(`installed_differences{essential="true"} 0`)

		h.write(owned.ListFile, "{")
		time.Sleep(compareInterval)
		h.expect(`collector_success{collector="installed"} 0`)
	})
}
