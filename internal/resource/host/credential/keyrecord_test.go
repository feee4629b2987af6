package credential_test

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestKeyRecordWaitsForTokenReload(t *testing.T) {
	for name, interrupt := range map[string]bool{"completed": false, "interrupted": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env := hosttest.New("m", nil).Env(nil)
				interrupted := make(chan struct{})
				env.Interrupted = interrupted
				env.Secret = func(context.Context, resource.ID, string) ([]byte, error) { return []byte("{}"), nil }
				written := func() bool {
					_, err := env.Files.Stat(rotation.RecordPath)
					return !errors.Is(err, fs.ErrNotExist)
				}

				done := make(chan error)
				go func() {
					record := credential.KeyRecord{Serial: 1, TokenReload: time.Minute}
					done <- record.Apply(t.Context(), env, resource.Observed{State: resource.Absent})
				}()

				time.Sleep(time.Minute - time.Second)
				if written() {
					t.Error("the record was written before the minute had passed")
				}
				if interrupt {
					close(interrupted)
				}
				if err := <-done; errors.Is(err, context.Canceled) != interrupt || written() == interrupt {
					t.Errorf("Apply returned %v, and the record was written: %t", err, written())
				}
			})
		})
	}
}
