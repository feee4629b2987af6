package server_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// The agent deletes a member's data only with proof that the member was removed, or for "kubewright reset", whatever
// the request says.
func TestEtcdDataNeedsProof(t *testing.T) {
	const (
		dataDir  = "/var/lib/etcd"
		log      = dataDir + "/member/wal/0000000000000000-0000000000000000.wal"
		manifest = "/etc/kubernetes/manifests/etcd.yaml"
	)
	for _, c := range []struct {
		name, request        string
		released, noManifest bool
		typo                 string // appended to the manifest
		refused, dataStays   bool
	}{
		{name: "cleanup without proof", request: "remove", refused: true, dataStays: true},
		{name: "cleanup with a broken manifest", request: "remove", typo: "\n{", refused: true, dataStays: true},
		{name: "reset without proof", request: "reset", refused: true, dataStays: true},
		{name: "cleanup of a stopped member without proof", request: "remove", noManifest: true, dataStays: true},
		{name: "reset of a stopped member without proof", request: "reset", noManifest: true, dataStays: true},
		{name: "cleanup with proof", request: "remove", released: true},
		{name: "reset with proof", request: "reset", released: true},
		{name: "the reset command", request: "reset with data"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t)
			client := h.session(t)
			pod := h.file(manifest, `spec: {containers: [{command: [etcd, "--data-dir=`+dataDir+`"]}]}`+c.typo)
			pod.Disturbs = true
			mustApply(t, client, step(files.Directory{Path: dataDir, Purge: true}, pod))
			h.write(t, log, "entries")
			if c.released {
				mustApply(t, client, step(etcdmember.Retired{DataDir: dataDir, Dissolved: true}))
			}

			o := observe(t, client)
			if len(o.Running) != 1 || !slices.Contains(o.Running, pod.ID()) {
				t.Errorf("these removals stop something: %v; want the manifest", o.Running)
			}
			if c.noManifest {
				if err := h.env.Files.Remove(manifest); err != nil {
					t.Fatal(err)
				}
			}

			var err error
			switch ignore := func(protocol.Progress) {}; c.request {
			case "remove":
				err = client.Remove(t.Context(), o.Removals, ignore)
			case "reset":
				err = client.Reset(t.Context(), ignore)
			default:
				err = client.ResetWithData(t.Context(), ignore)
			}
			if (err != nil) != c.refused || (h.text(manifest) != "") != c.refused ||
				(h.text(log) != "") != c.dataStays {
				t.Errorf("error %v, manifest %q, log %q", err, h.text(manifest), h.text(log))
			}
		})
	}
}
