package etcdmember_test

import (
	"context"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestBackupRecipientsAreRequestedOnlyIfUnknown(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	requests := 0
	env.Secret = func(context.Context, resource.ID, string) ([]byte, error) {
		requests++
		return []byte(`["new"]`), nil
	}

	for _, c := range []struct {
		record   facts.BackupRecipients
		want     []string
		requests int // so far
	}{
		{facts.BackupRecipients{ClusterKey: "first"}, []string{"new"}, 1},
		{facts.BackupRecipients{ClusterKey: "first"}, []string{"new"}, 1},
		{facts.BackupRecipients{ClusterKey: "first", Keys: []string{"new", "other"}}, []string{"new", "other"}, 1},
		{facts.BackupRecipients{ClusterKey: "second"}, []string{"new"}, 2},
	} {
		wanted := etcdmember.BackupRecipients{BackupRecipients: c.record}
		if err := resource.Ensure(t.Context(), env, wanted); err != nil {
			t.Fatal(err)
		}
		content, err := resource.ReadFile(env, facts.BackupRecipientsFile)
		got := backup.RecordedRecipients(content, c.record.ClusterKey)
		if err != nil || !slices.Equal(got, c.want) || requests != c.requests {
			t.Errorf("%+v: recorded %q after %d requests, %v; want %q after %d", c.record, got, requests, err, c.want,
				c.requests)
		}
	}
}
