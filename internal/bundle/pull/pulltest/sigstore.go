package pulltest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/digitorus/timestamp"
)

// OIDC issuers of the upstream signers.
const (
	Google = "https://accounts.google.com"
	GitHub = "https://token.actions.githubusercontent.com"
)

// must returns v and panics on an error. It is for in-memory operations, which are not expected to fail.
func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

type object = map[string]any

// canonicalJSON encodes o with sorted keys and no spaces.
func canonicalJSON(o object) []byte { return must(json.Marshal(o)) }

func hexSum(b []byte) string { return fmt.Sprintf("%x", sha256.Sum256(b)) }

func newKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func sign(key *ecdsa.PrivateKey, content []byte) []byte {
	sum := sha256.Sum256(content)
	return must(ecdsa.SignASN1(rand.Reader, key, sum[:]))
}

func inPEM(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}) }

// selfSigned creates a CA certificate that is also valid as a TLS certificate for the test servers.
func selfSigned(key *ecdsa.PrivateKey) *x509.Certificate {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "test"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
		DNSNames: []string{ProxiedHost}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, c, key.Public(), key))))
}

// Sigstore is a fake Sigstore CA, transparency log and timestamp authority with newly generated keys. The certificates
// that it issues were valid for ten minutes, one day ago.
type Sigstore struct {
	Log *ecdsa.PrivateKey
	// Delay is the time between the issuing of a certificate and the logging of its signature.
	Delay time.Duration
	// RekorV2 makes provenance have a Rekor v2 entry and an RFC 3161 timestamp instead of a Rekor v1 entry.
	RekorV2 bool

	key *ecdsa.PrivateKey
	ca  *x509.Certificate
	at  time.Time
}

// NewSigstore returns a Sigstore with new keys.
func NewSigstore() Sigstore {
	key := newKey()
	return Sigstore{Log: newKey(), key: key, ca: selfSigned(key), at: time.Now().AddDate(0, 0, -1)}
}

func (s Sigstore) logKey() []byte { return must(x509.MarshalPKIXPublicKey(s.Log.Public())) }

func (s Sigstore) logID() []byte {
	id := sha256.Sum256(s.logKey())
	return id[:]
}

// logHost is the name of the transparency log.
const logHost = "rekor.test"

// Root returns the trusted_root.json for s.
func (s Sigstore) Root() []byte {
	authorities := []object{{"certChain": object{"certificates": []object{{"rawBytes": s.ca.Raw}}}}}
	return canonicalJSON(object{"mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1",
		"certificateAuthorities": authorities, "timestampAuthorities": authorities,
		"tlogs": []object{{"baseUrl": "https://" + logHost, "hashAlgorithm": "SHA2_256",
			"logId": object{"keyId": s.logID()}, "publicKey": object{"rawBytes": s.logKey(),
				"keyDetails": "PKIX_ECDSA_P256_SHA_256", "validFor": object{"start": s.ca.NotBefore}}}}})
}

// sign signs content with a new key. The identity is an email address, issued by Google, or a workflow URL, issued by
// GitHub.
func (s Sigstore) sign(identity string, content []byte) (signature, certificate []byte) {
	key := newKey()
	issuer := Google
	c := &x509.Certificate{NotBefore: s.at, NotAfter: s.at.Add(10 * time.Minute), EmailAddresses: []string{identity},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning}}
	if strings.HasPrefix(identity, "https://") {
		c.EmailAddresses = nil
		c.URIs = []*url.URL{must(url.Parse(identity))}
		issuer = GitHub
	}
	// Fulcio, Sigstore's CA, records the OIDC issuer in this extension.
	c.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 57264, 1, 8},
		Value: must(asn1.MarshalWithParams(issuer, "utf8"))}}
	return sign(key, content), must(x509.CreateCertificate(rand.Reader, c, s.ca, key.Public(), s.key))
}

func (s Sigstore) log(kind string, spec object) (entry object, promise []byte) {
	entry = object{"body": canonicalJSON(object{"apiVersion": "0.0.1", "kind": kind, "spec": spec}), "logIndex": 7,
		"integratedTime": s.at.Add(s.Delay).Unix(), "logID": hexSum(s.logKey())}
	return entry, sign(s.Log, canonicalJSON(entry))
}

// Blob signs content and returns the contents of FILE.sig and FILE.cert.
func (s Sigstore) Blob(identity string, content []byte) (signature, certificate []byte) {
	signature, certificate = s.sign(identity, content)
	return base64.StdEncoding.AppendEncode(nil, signature), base64.StdEncoding.AppendEncode(nil, inPEM(certificate))
}

// Image returns the signature layer that cosign pushes for an image.
func (s Sigstore) Image(identity, name, digest string) (payload []byte, annotations map[string]string) {
	payload = canonicalJSON(object{"optional": nil, "critical": object{"identity": object{"docker-reference": name},
		"image": object{"docker-manifest-digest": digest}, "type": "cosign container image signature"}})
	signature, certificate := s.sign(identity, payload)
	entry, promise := s.log("hashedrekord", object{
		"data":      object{"hash": object{"algorithm": "sha256", "value": hexSum(payload)}},
		"signature": object{"content": signature, "publicKey": object{"content": inPEM(certificate)}}})
	return payload, map[string]string{
		"dev.cosignproject.cosign/signature": base64.StdEncoding.EncodeToString(signature),
		"dev.sigstore.cosign/certificate":    string(inPEM(certificate)),
		"dev.sigstore.cosign/bundle": string(canonicalJSON(object{"SignedEntryTimestamp": promise,
			"Payload": entry})),
	}
}

const bundleType = "application/vnd.dev.sigstore.bundle.v0.3+json"

// Provenance returns a Sigstore bundle with build provenance, as GitHub Actions creates it.
func (s Sigstore) Provenance(identity string, content []byte) []byte {
	return s.Attestation(identity, "https://slsa.dev/provenance/v1", content)
}

// Attestation returns a Sigstore bundle with an in-toto statement about content.
func (s Sigstore) Attestation(identity, predicateType string, content []byte) []byte {
	// The first subject is unrelated, as in a statement that covers several architectures.
	statement := canonicalJSON(object{"_type": "https://in-toto.io/Statement/v1", "predicateType": predicateType,
		"subject": []object{{"digest": object{"sha256": hexSum([]byte("arm64"))}},
			{"digest": object{"sha256": hexSum(content)}}}})
	// DSSE signs the payload type and the payload, each preceded by its length.
	signed := fmt.Appendf(nil, "DSSEv1 28 application/vnd.in-toto+json %d %s", len(statement), statement)
	signature, certificate := s.sign(identity, signed)
	envelope := object{"payload": statement, "payloadType": "application/vnd.in-toto+json",
		"signatures": []object{{"sig": signature}}}
	material := object{"certificate": object{"rawBytes": certificate}}
	if s.RekorV2 {
		material["tlogEntries"] = []object{s.entryV2(signed, signature, certificate)}
		material["timestampVerificationData"] = object{
			"rfc3161Timestamps": []object{{"signedTimestamp": s.timestamp(signature)}}}
	} else {
		material["tlogEntries"] = []object{s.entryV1(canonicalJSON(envelope), statement, signature, certificate)}
	}
	return canonicalJSON(object{"mediaType": bundleType, "dsseEnvelope": envelope, "verificationMaterial": material})
}

// entryV1 returns a Rekor v1 entry for a DSSE envelope, in the form that Sigstore bundles use.
func (s Sigstore) entryV1(envelope, payload, signature, certificate []byte) object {
	entry, promise := s.log("dsse", object{
		"envelopeHash": object{"algorithm": "sha256", "value": hexSum(envelope)},
		"payloadHash":  object{"algorithm": "sha256", "value": hexSum(payload)},
		"signatures":   []object{{"signature": signature, "verifier": inPEM(certificate)}}})
	return object{"logIndex": "7", "logId": object{"keyId": s.logID()}, "canonicalizedBody": entry["body"],
		"kindVersion":      object{"kind": "dsse", "version": "0.0.1"},
		"integratedTime":   fmt.Sprint(entry["integratedTime"]),
		"inclusionPromise": object{"signedEntryTimestamp": promise},
		"inclusionProof":   s.proof(logHost+" - 1", entry["body"].([]byte))}
}

// entryV2 returns a Rekor v2 entry, which has no time.
func (s Sigstore) entryV2(signed, signature, certificate []byte) object {
	sum := sha256.Sum256(signed)
	body := canonicalJSON(object{"apiVersion": "0.0.2", "kind": "hashedrekord", "spec": object{
		"hashedRekordV002": object{"data": object{"algorithm": "SHA2_256", "digest": sum[:]},
			"signature": object{"content": signature, "verifier": object{"keyDetails": "PKIX_ECDSA_P256_SHA_256",
				"x509Certificate": object{"rawBytes": certificate}}}}}})
	return object{"logIndex": "0", "logId": object{"keyId": s.logID()}, "canonicalizedBody": body,
		"kindVersion": object{"kind": "hashedrekord", "version": "0.0.2"}, "inclusionProof": s.proof(logHost, body)}
}

// proof returns the inclusion proof for a Merkle tree whose only leaf is body.
func (s Sigstore) proof(origin string, body []byte) object {
	root := sha256.Sum256(append([]byte{0}, body...))
	encode := base64.StdEncoding.EncodeToString
	note := origin + "\n1\n" + encode(root[:]) + "\n"
	signature := encode(append(s.logID()[:4], sign(s.Log, []byte(note))...))
	return object{"logIndex": "0", "treeSize": "1", "rootHash": root[:],
		"checkpoint": object{"envelope": note + "\n— " + logHost + " " + signature + "\n"}}
}

// timestamp returns an RFC 3161 timestamp for a signature.
func (s Sigstore) timestamp(signature []byte) []byte {
	key := newKey()
	sum := sha256.Sum256(signature)
	onlyTimestamping := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 37}, Critical: true,
		Value: must(asn1.Marshal([]asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 8}}))}
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "timestamps"}, NotBefore: s.ca.NotBefore,
		NotAfter: s.ca.NotAfter, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtraExtensions: []pkix.Extension{onlyTimestamping}}
	c = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, s.ca, key.Public(), s.key))))
	t := timestamp.Timestamp{HashAlgorithm: crypto.SHA256, HashedMessage: sum[:], Time: s.at.Add(s.Delay),
		Policy: asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 57264, 2}, AddTSACertificate: true}
	return must(t.CreateResponseWithOpts(c, key, crypto.SHA256))
}
