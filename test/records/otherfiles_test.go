//go:build linux

package records

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/access"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/kube/useraccess"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// otherFile is a row for a stored file that is not among records.All.
type otherFile struct {
	name, intact string
	// read returns an error unless the product uses the content. Damaged content must never be used.
	read func(t *testing.T, content string) error
	// newer is the file of a later release, which must be refused. If it is empty, an added field must be accepted.
	newer string
}

// exemptFiles returns the files of stored-formats.md that have no row.
func exemptFiles() []string {
	return []string{
		// These have no content to damage.
		"/var/lib/kubelet", "/var/lib/kubewright/kube-proxy-iptables", facts.PoliciesEnforcedFile, facts.PolicyDir,
		facts.BackupCopiesDir, // a directory of backups, whose metadata has a row
		// Their readers are not exported: see TestDamagedSetIsNamed and TestDamagedBuildRecordCausesARebuild.
		"set.json", "builds/debian-*.json",
		"users.json",                             // see TestRegistryFacts
		"/var/lib/kubewright/settings-FILE.json", // see TestSharedFileWithoutRecord
		"hosts.toml",                             // see TestRegistryHostsKeepOtherMirrors
	}
}

func otherFiles() []otherFile {
	const clusterFile = "kind: Cluster\n"
	const backupName = "c-20260101T000000Z-m1"
	backupKey, _ := pki.NewBackupKey() // without a key, its row fails
	return []otherFile{
		{name: "SHA256.yaml", intact: clusterFile, newer: clusterFile + "later: 1\n",
			read: func(_ *testing.T, content string) error {
				return usedIf(history.FileName([]byte(content)) == history.FileName([]byte(clusterFile)))
			}},
		{name: useraccess.RecordsFile,
			intact: `{"credentials":[{"id":"0123456789abcdef","expires":"2027-01-01T00:00:00Z"}]}`,
			read: func(_ *testing.T, content string) error {
				_, err := access.Parse([]byte(content))
				return err
			}},
		{name: "the version in last-run.json", intact: `{"generation":1}`, newer: `{"generation":3,"time":1}`,
			read: func(_ *testing.T, content string) error {
				last := history.ParseLastRun([]byte(content))
				return errors.Join(usedIf(last.Generation > 0), last.Admit("v0.1.0"))
			}},
		{name: protocol.HistoryActionsFile, intact: `{"format":1,"actions":[]}`, newer: `{"format":2}`,
			read: func(_ *testing.T, content string) error {
				_, err := history.ParseActions([]byte(content))
				return err
			}},
		{name: resource.KubeletFlags, intact: `KUBELET_KUBEADM_ARGS="--root-dir=/data/kubelet"`, read: readKubeletRoot},
		{name: facts.RenewalFile, intact: `{"sources":{"m1":["192.0.2.1"]}}`, read: readRenewal},
		{name: renewal.ResultPath, intact: `{"failed":true}`, read: func(t *testing.T, content string) error {
			_, err := renewal.ReadResult(hostWith(t, renewal.ResultPath, content))
			return err
		}},
		{name: backup.RecordPath, intact: `{"taken":{}}`, read: readBackupRecord},
		{name: resource.Dir + "/collected-images.json", intact: `["example.com/a:1"]`, read: readCollected},
		{name: backup.SettingsPath, intact: `{"proxy":""}`, read: func(t *testing.T, content string) error {
			_, err := backup.Load(tempFile(t, "settings.json", content))
			return err
		}},
		{name: facts.BackupRecipientsFile, intact: `{"clusterKey":"sha256:1","keys":["age1"]}`,
			read: func(_ *testing.T, content string) error {
				return usedIf(len(backup.RecordedRecipients([]byte(content), "sha256:1")) > 0)
			}},
		{name: "cluster-files.json", intact: `{"clusters":{"/cluster.yaml":"id"}}`,
			read: func(t *testing.T, content string) error {
				dir := filepath.Dir(tempFile(t, "cluster-files.json", content))
				workstation := backup.Workstation{ClusterFile: "/cluster.yaml", Copies: backup.Directory(dir)}
				id, err := workstation.LastClusterID()
				return errors.Join(usedIf(id != ""), err)
			}},
		{name: "the registry's settings.json", intact: `{"sources":{}}`,
			read: func(t *testing.T, content string) error {
				_, err := registry.ReadSettings(tempFile(t, "settings.json", content))
				return err
			}},
		{name: facts.RegistryPasswordFile, intact: strings.Repeat("A", 26) + "\n", newer: "a later format\n",
			read: func(t *testing.T, content string) error {
				f, err := factsWith(t, facts.RegistryPasswordFile, content)
				return errors.Join(usedIf(f.Registry.NodePassword != ""), err)
			}},
		{name: "a backup's metadata", intact: `{"name":"` + backupName + `","format":1}`,
			read: func(_ *testing.T, content string) error {
				_, ok := backup.ParseInfo(backupName, []byte(content))
				return usedIf(ok)
			}},
		{name: backup.ClusterKeyPath, intact: string(backupKey), newer: "AGE-SECRET-KEY-LATER-1\n",
			read: func(_ *testing.T, content string) error {
				_, err := backup.ParseClusterKey([]byte(content))
				return err
			}},
		{name: "record.json", intact: `{"version":1}`, newer: `{"version":2}`,
			read: func(_ *testing.T, content string) error {
				return ownership.Manifests.Decode("a", content, 1 /* maxVersion */, &struct{}{})
			}},
		{name: "a saved plan", intact: `{"kind":"SavedPlan","version":1}`, newer: `{"kind":"SavedPlan","version":2}`,
			read: func(_ *testing.T, content string) error {
				_, ok, err := plan.ParseSaved([]byte(content))
				return errors.Join(usedIf(ok), err)
			}},
		{name: "oci-layout", intact: layout, newer: `{"imageLayoutVersion":"2.0.0"}`,
			read: func(t *testing.T, content string) error {
				_, err := bundle.Open(filepath.Dir(tempFile(t, "oci-layout", content)))
				return err
			}},
		{name: "index.json", intact: `{"schemaVersion":2,"manifests":[]}`, read: readBundleIndex},
	}
}

const layout = `{"imageLayoutVersion":"1.0.0"}`

func TestOtherStoredFiles(t *testing.T) {
	for _, f := range otherFiles() {
		t.Run(f.name, func(t *testing.T) {
			if err := f.read(t, f.intact); err != nil {
				t.Errorf("intact: %v", err)
			}
			for form, content := range damagedForms(f.intact) {
				if f.read(t, content) == nil {
					t.Errorf("%s: the file is used", form)
				}
			}

			if f.newer == "" {
				if err := f.read(t, withLaterField(f.intact)); err != nil {
					t.Errorf("with a field of a later release: %v", err)
				}
			} else if f.read(t, f.newer) == nil {
				t.Error("in the format of a later release: the file is used")
			}
		})
	}
}

func usedIf(used bool) error {
	if !used {
		return errors.New("the file is ignored")
	}
	return nil
}

func tempFile(t *testing.T, name, content string) string {
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// gatheredWith returns the facts of a host whose file must not fail the gathering.
func gatheredWith(t *testing.T, file, content string) facts.Host {
	f, err := factsWith(t, file, content)
	if err != nil {
		t.Errorf("gathering facts: %v", err)
	}
	return f
}

func readKubeletRoot(t *testing.T, content string) error {
	gatheredWith(t, resource.KubeletFlags, content)
	_, known := resource.KubeletRootIn(content)
	return usedIf(known)
}

func readRenewal(t *testing.T, content string) error {
	return usedIf(len(gatheredWith(t, facts.RenewalFile, content).Signer.Sources) > 0)
}

func readCollected(t *testing.T, content string) error {
	return usedIf(len(collected.Recorded(hostWith(t, resource.Dir+"/collected-images.json", content))) > 0)
}

func readBackupRecord(t *testing.T, content string) error {
	found, err := etcdmember.BackupsReport{Directory: "/b"}.Look(t.Context(), hostWith(t, backup.RecordPath, content))
	if err != nil {
		t.Fatal(err)
	}
	return usedIf(found.RecordProblem == "")
}

func readBundleIndex(t *testing.T, content string) error {
	dir := filepath.Dir(tempFile(t, "index.json", content))
	if err := os.WriteFile(filepath.Join(dir, "oci-layout"), []byte(layout), 0o600); err != nil {
		t.Fatal(err)
	}
	store, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = store.List(t.Context())
	return err
}
