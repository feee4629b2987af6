package manifests_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

const claimSpec = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}"

// statefulSet returns the StatefulSet web, which deletes its claims.
func statefulSet(replicas string) string {
	return strings.Replace(deployment("a", "replicas: "+replicas+", "+
		"persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Delete}, "+
		"volumeClaimTemplates: [{metadata: {name: v}, spec: {"+claimSpec+"}}],"), "Deployment", "StatefulSet", 1)
}

// ownedBy returns the metadata that makes an existing object the controller.
func (s *site) ownedBy(object string) string {
	u := s.decode(object)
	return fmt.Sprintf("ownerReferences: [{apiVersion: %s, kind: %s, name: %s, uid: %s, controller: true}]",
		u.GetAPIVersion(), u.GetKind(), u.GetName(), s.uid(object))
}

// putClaim creates a claim with an owner, and its volume.
func (s *site) putClaim(name, owner string) (claim, volume string) {
	claim = fmt.Sprintf("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, %s}, "+
		"spec: {volumeName: $NS-%[1]s, %[3]s}}", name, s.ownedBy(owner), claimSpec)
	volume = fmt.Sprintf("{apiVersion: v1, kind: PersistentVolume, metadata: {name: $NS-%s}, spec: {accessModes: "+
		"[ReadWriteOnce], capacity: {storage: 1Mi}, hostPath: {path: /v}, persistentVolumeReclaimPolicy: Delete, "+
		"claimRef: {namespace: $NS, name: %[1]s}}}", name)
	s.put(claim)
	s.put(volume)
	return claim, volume
}

// wantKept checks that a claim has an owner that remains, and that its volume is retained.
func (s *site) wantKept(claim, volume string) {
	s.Helper()
	s.wantText(s.live(claim), s.uid("{apiVersion: v1, kind: Namespace, metadata: {name: $NS}}"), "!deletionTimestamp")
	s.wantText(s.live(volume), "Retain")
}

func emptyFile(s *site) {
	listDirectory := func(database ...string) {
		s.list("database", database...)
		s.unlist("database")
		s.list("shop", configMap("a", "one")).Path = "."
	}

	listDirectory(statefulSet("1"))
	s.apply()
	claim, volume := s.putClaim("v-web-0", statefulSet("1"))
	listDirectory()
	s.wantPlan("database.yaml is empty", "StatefulSet $NS/web: present → deleted",
		"kept although their owners are deleted: PersistentVolumeClaim $NS/v-web-0")
	if err := s.run(); err != nil {
		s.Fatal(err)
	}
	s.wantAbsent(statefulSet("1"))
	s.wantKept(claim, volume)
}

// A custom resource owns a claim through another object.
func operatorsClaims(s *site) {
	s.list("shop", definition(sizeField, "v1"), thing("v1", ""))
	s.apply()
	s.put(configMap("instance, "+s.ownedBy(thing("v1", "")), "one"))
	s.put(configMap("unrelated", "one"))
	claim, volume := s.putClaim("data", configMap("instance", ""))
	otherClaim, otherVolume := s.putClaim("other", configMap("unrelated", ""))
	s.unlist("shop")
	s.apply()
	s.wantKept(claim, volume)
	s.wantText(s.live(otherClaim)+s.live(otherVolume), "!Namespace", "!Retain")
}

func scaleDown(s *site) {
	s.list("shop", statefulSet("2"))
	s.apply()
	_, volume := s.putClaim("v-web-1", statefulSet("2"))
	s.list("shop", statefulSet("1"))
	s.wantPlan("scaling down deletes PersistentVolumeClaim $NS/v-web-1")
	s.apply()
	s.wantText(s.live(volume), "Retain")
}

func TestOwnerStaysUnlessItsClaimIsProtected(t *testing.T) {
	for _, path := range []string{"/persistentvolumeclaims/v-web-0", "/persistentvolumes/ns-v-web-0"} {
		s, a := fakeSite(t)
		s.list("shop", statefulSet("1"))
		s.apply()
		s.putClaim("v-web-0", statefulSet("1"))
		kubeapitest.AddDeadWebhook(a, path)
		s.unlist("shop")
		s.wantFailure("dead.example.com")
		s.wantPresent(statefulSet("1"), record("shop"))
	}
}
