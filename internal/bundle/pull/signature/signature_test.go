package signature

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	sigstore "github.com/sigstore/sigstore-go/pkg/root"

	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
)

// checkError fails the test unless err contains want or, if want is empty, err is nil.
func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

// The provenance of sigstore-js 1.3.0, taken from the sigstore-go examples, was issued by the real Fulcio and Rekor.
func TestRealAttestation(t *testing.T) {
	root, err := ParseRoot(PublicRoot)
	checkError(t, err, "")
	b, err := os.ReadFile("testdata/sigstore-js.json")
	checkError(t, err, "")
	digest := v1.Hash{Algorithm: "sha512", Hex: "76176ffa33808b54602c7c35de5c6e9a4deb96066dba6533f50ac234f4f1f4c6" +
		"b3527515dc17c06fbe2860030f410eee69ea20079bd3a2c6f3dcf3b329b10751"}
	by := Signer{"https://github.com/sigstore/sigstore-js/.github/workflows/release.yml@refs/heads/main", pulltest.GitHub}
	checkError(t, root.Provenance(digest, b, by), "")
	checkError(t, root.Provenance(v1.Hash{Algorithm: "sha512", Hex: "00"}, b, by), "different content")
	for field, want := range map[string]string{`"logIndex":"`: "log entry", `"payloadType":"`: "does not match"} {
		checkError(t, root.Provenance(digest, bytes.ReplaceAll(b, []byte(field), []byte(field+"1")), by), want)
	}

	checkError(t, root.Provenance(digest, b, Signer{by.Identity + "x", by.Issuer}), "signed by someone else")
	checkError(t, root.Provenance(digest, b, Signer{by.Identity, pulltest.Google}), "signed by someone else")
	checkError(t, root.Provenance(digest, b, Signer{}), "must be subject alternative name")
	ca := root.trusted.FulcioCertificateAuthorities()[1].(*sigstore.FulcioCertificateAuthority)
	ca.ValidityPeriodEnd = time.Unix(1, 0)
	checkError(t, root.Provenance(digest, b, by), "its certificate")
	for _, log := range root.trusted.RekorLogs() {
		log.ValidityPeriodEnd = time.Unix(1, 0)
	}

	checkError(t, root.Provenance(digest, b, by), "log entry")
}

// Rekor v2 does not state the time of an entry, so its signatures also need the timestamp authority.
func TestPublicRootCoversRekorV2(t *testing.T) {
	root, err := ParseRoot(PublicRoot)
	checkError(t, err, "")
	hasLog := false
	for _, log := range root.trusted.RekorLogs() {
		hasLog = hasLog || log.BaseURL == "https://log2025-1.rekor.sigstore.dev"
	}
	if authorities := len(root.trusted.TimestampingAuthorities()); !hasLog || authorities == 0 {
		t.Errorf("has the Rekor v2 log: %t, and %d timestamp authorities; want both", hasLog, authorities)
	}
}

// without returns a Sigstore bundle without one field of its verification material.
func without(t *testing.T, attestation []byte, field string) []byte {
	t.Helper()
	var b map[string]any
	checkError(t, json.Unmarshal(attestation, &b), "")
	delete(b["verificationMaterial"].(map[string]any), field)
	changed, err := json.Marshal(b)
	checkError(t, err, "")
	return changed
}

func TestProvenance(t *testing.T) {
	by := Signer{"https://github.com/a/b/.github/workflows/release.yml@refs/tags/v1", pulltest.GitHub}
	content := []byte("a")
	digest, _, _ := v1.SHA256(bytes.NewReader(content))
	for name, v2 := range map[string]bool{"Rekor v1": false, "Rekor v2": true} {
		t.Run(name, func(t *testing.T) {
			s := pulltest.NewSigstore()
			s.RekorV2 = v2
			root, err := ParseRoot(string(s.Root()))
			checkError(t, err, "")
			check := func(attestation []byte, want string) {
				t.Helper()
				checkError(t, root.Provenance(digest, attestation, by), want)
			}

			good := s.Provenance(by.Identity, content)
			check(good, "")
			check(s.Provenance(by.Identity, []byte("b")), "different content")
			check(s.Provenance(by.Identity+".1", content), "signed by someone else")
			check(s.Attestation(by.Identity, "https://spdx.dev/Document", content), "not SLSA build provenance")
			check(without(t, good, "tlogEntries"), "its transparency log entry")
			late := s
			otherLog := s
			late.Delay = time.Hour
			otherLog.Log = pulltest.NewSigstore().Log
			check(otherLog.Provenance(by.Identity, content), "its transparency log entry")

			if v2 {
				check(late.Provenance(by.Identity, content), "its certificate")
				check(without(t, good, "timestampVerificationData"), "its timestamp")
			} else {
				check(late.Provenance(by.Identity, content), "outside certificate validity")
			}
		})
	}
}

// Attestations come from servers: none may cause a panic, or an error that could control the terminal.
func FuzzProvenance(f *testing.F) {
	s := pulltest.NewSigstore()
	root, err := ParseRoot(string(s.Root()))
	if err != nil {
		f.Fatal(err)
	}

	f.Add(s.Provenance(pulltest.Promoter, nil))
	f.Add([]byte(`{"mediaType":"\u001b[2J"}`))
	f.Fuzz(func(t *testing.T, attestation []byte) {
		err := root.Provenance(v1.Hash{Algorithm: "sha256", Hex: "00"}, attestation,
			Signer{pulltest.Promoter, pulltest.Google})
		if err == nil || strings.ContainsFunc(err.Error(), unicode.IsControl) {
			t.Errorf("Provenance(%q) = %q; want an error without control characters", attestation, err)
		}
	})
}

func TestCosign(t *testing.T) {
	s := pulltest.NewSigstore()
	by := Signer{pulltest.Promoter, pulltest.Google}
	root, err := ParseRoot(string(s.Root()))
	checkError(t, err, "")
	digest, _, _ := v1.SHA256(strings.NewReader("a"))
	other, _, _ := v1.SHA256(strings.NewReader("b"))

	signature, cert := s.Blob(by.Identity, []byte("a"))
	checkError(t, root.Blob(digest, signature, cert, by), "")
	checkError(t, root.Blob(other, signature, cert, by), "does not match")
	checkError(t, root.Blob(digest, signature, cert, Signer{pulltest.Staging, by.Issuer}), "is signed by")
	checkError(t, root.Blob(digest, signature, cert, Signer{by.Identity, pulltest.GitHub}), "is signed by")

	late := s
	otherCA := pulltest.NewSigstore()
	otherLog := s
	late.Delay, otherCA.Log, otherLog.Log = time.Hour, s.Log, otherCA.Log
	for want, s := range map[string]pulltest.Sigstore{"": s, "outside certificate validity": late,
		"its certificate": otherCA, "log entry": otherLog} {
		payload, a := s.Image(by.Identity, "region/images/pause", digest.String())
		checkError(t, root.Image("r/pause", digest, payload, a, by), want)
	}
	signature, cert = otherCA.Blob(by.Identity, []byte("a"))
	checkError(t, root.Blob(digest, signature, cert, by), "its certificate")
	payload, a := s.Image(by.Identity, "r/pause", digest.String())
	checkError(t, root.Image("r/pause", digest, payload, a, Signer{pulltest.Staging, by.Issuer}), "is signed by")
	checkError(t, root.Image("r/pause", digest, payload, a, Signer{by.Identity, pulltest.GitHub}), "is signed by")
	checkError(t, root.Image("r/pause", digest, append(payload, ' '), a, by), "does not match artifact")
	checkError(t, root.Image("r/pause", other, payload, a, by), "different image")
	checkError(t, root.Image("r/etcd", digest, payload, a, by), "different image")
	_, second := s.Image(by.Identity, "r/pause", digest.String())
	const log = "dev.sigstore.cosign/bundle"
	a[log] = second[log]
	checkError(t, root.Image("r/pause", digest, payload, a, by), "log signature does not match")
	delete(a, log)
	checkError(t, root.Image("r/pause", digest, payload, a, by), "no transparency log entry")
}

func TestOpenPGP(t *testing.T) {
	runc, err := ParseKeyring(RuncKeyring)
	if checkError(t, err, ""); len(runc.keys) < 3 {
		t.Errorf("runc has %d keys", len(runc.keys))
	}
	helm, err := ParseKeyring(HelmKeyring)
	if checkError(t, err, ""); len(helm.keys) < 10 {
		t.Errorf("Helm has %d keys", len(helm.keys))
	}
	made := time.Now().AddDate(-1, 0, 0)
	config := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, KeyLifetimeSecs: 3600,
		Time: func() time.Time { return made }}
	key, err := openpgp.NewEntity("test", "", "", config)
	checkError(t, err, "")
	ring, err := ParseKeyring(string(pulltest.Keyring(key)))
	checkError(t, err, "")
	verify := func(k *Keyring, content string) error {
		var signature bytes.Buffer
		checkError(t, openpgp.ArmoredDetachSign(&signature, key, strings.NewReader("a"), config), "")
		_, err := k.Verify(strings.NewReader(content), signature.Bytes())
		return err
	}
	checkError(t, verify(ring, "a"), "") // the key has expired since
	checkError(t, verify(ring, "b"), "invalid signature")
	checkError(t, verify(runc, "a"), "unknown entity")
	made = made.Add(2 * time.Hour)
	key.PrimaryIdentity().SelfSignature.KeyLifetimeSecs = nil
	checkError(t, verify(ring, "a"), fmt.Sprintf("--recv-keys %X", key.PrimaryKey.Fingerprint))

	// The advice works: the same key with a later expiry date verifies the signature.
	checkError(t, key.PrimaryIdentity().SelfSignature.SignUserId(key.PrimaryIdentity().Name, key.PrimaryKey,
		key.PrivateKey, config), "")
	extended, err := ParseKeyring(string(pulltest.Keyring(key)))
	checkError(t, err, "")
	checkError(t, verify(extended, "a"), "")
}
