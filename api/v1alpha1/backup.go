package v1alpha1

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"github.com/robfig/cron/v3"
)

// Backup configures the automatic backups of etcd and the cluster keys, which run on control plane nodes. An external
// etcd is not backed up: you must back it up yourself.
type Backup struct {
	// Disabled stops new backups, and keeps existing ones; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Schedule is the backup schedule in cron syntax, in the hosts' time zone, such as "30 */6 * * *". The default is
	// "0 * * * *" (hourly).
	Schedule string `json:"schedule,omitempty"`
	// Retention sets how many hourly, daily and weekly backups are kept. The newest backup and the newest tested one
	// are always kept.
	Retention Retention `json:"retention,omitempty"`
	// Directory is a dedicated directory for backups on control plane nodes; /var/lib/kubewright/backups by default.
	// A node that is reset or leaves the control plane deletes the default directory, but not a custom one.
	Directory string `json:"directory,omitempty"`
	// Recipients are the public keys whose secret keys can decrypt backups: age keys (age1…), or SSH keys (ssh-ed25519
	// or ssh-rsa). By default, they are a key that the first apply creates on the workstation, and the SSH key of that
	// apply.
	Recipients []string `json:"recipients,omitempty"`
	// S3 lists buckets that receive a copy of each backup, so that backups survive the loss of all hosts.
	S3 []S3Store `json:"s3,omitempty"`
	// Copies keeps encrypted copies of the newest backups on up to three workers or, if no worker has one, on the
	// workstation. The default is true, unless s3 or directory is set. The workers are in different zones if possible.
	// They keep the newest three backups and one for each of three hours and two days, as long as 1% of the disk stays
	// free beyond the kubelet's eviction threshold.
	Copies *bool `json:"copies,omitempty"`
	// HeartbeatURL is the source of a secret URL that a control plane node requests after each backup that has reached
	// all stores, unless etcd members differ. A service such as Healthchecks or Uptime Kuma can then alert you when the
	// requests stop.
	HeartbeatURL HeartbeatURL `json:"heartbeatURL,omitempty"`
}

// HeartbeatURL is the source of an http or https URL.
type HeartbeatURL struct {
	// File contains the URL, and is relative to the cluster file. Set exactly one of file, env and command.
	File string `json:"file,omitempty"`
	// Env is the environment variable that holds the URL when Kubewright runs.
	Env string `json:"env,omitempty"`
	// Command is a program and its arguments. It runs on the workstation and prints the URL.
	Command []string `json:"command,omitempty"`
}

// Wanted reports whether a source is set.
func (h HeartbeatURL) Wanted() bool { return h.File != "" || h.Env != "" || len(h.Command) > 0 }

// Retention sets how many backups are kept. The newest backup of each recent hour, day and week is kept; periods
// without a backup do not count.
type Retention struct {
	// Hourly is the number of hourly backups to keep; 48 by default.
	Hourly *int `json:"hourly,omitempty"`
	// Daily is the number of daily backups to keep; 7 by default.
	Daily *int `json:"daily,omitempty"`
	// Weekly is the number of weekly backups to keep; 0 by default.
	Weekly int `json:"weekly,omitempty"`
}

// setDefaults fills in each unset tier. Zero in all tiers also selects the defaults, because it would keep only one
// backup.
func (r *Retention) setDefaults() {
	isZero := func(n *int) bool { return n != nil && *n == 0 }
	if isZero(r.Hourly) && isZero(r.Daily) && r.Weekly == 0 {
		*r = Retention{}
	}
	r.Hourly = cmp.Or(r.Hourly, new(48))
	r.Daily = cmp.Or(r.Daily, new(7))
}

// S3Store is a bucket in an S3-compatible object store.
type S3Store struct {
	// Name identifies this store in Kubewright's output. The default is the bucket name.
	Name string `json:"name,omitempty"`
	// Endpoint is the URL of the object store, such as https://s3.example.com:9000. The default is AWS S3, which is
	// untested.
	Endpoint string `json:"endpoint,omitempty"`
	// Region of the bucket; us-east-1 by default. Stores without regions accept the default.
	Region string `json:"region,omitempty"`
	// Bucket to write to. Create it first. Enable versioning against malicious deletion, with a lifecycle rule that
	// expires old versions and delete markers.
	Bucket string `json:"bucket"`
	// Prefix is prepended to object names, like a directory. The default is the cluster name.
	Prefix string `json:"prefix,omitempty"`
	// PathStyle puts the bucket name in the URL path instead of the host name. The default is true if endpoint is set
	// or the bucket name contains a dot.
	PathStyle *bool `json:"pathStyle,omitempty"`
	// CA is a file with CA certificates to trust in addition to the hosts' system CAs, relative to the cluster file.
	CA string `json:"ca,omitempty"`
	// Credentials give the access key ID as the username, and the secret access key as the password. They are required
	// unless instanceRole is true. The key needs permission to list, read, write and delete.
	Credentials Credentials `json:"credentials,omitempty"`
	// SessionToken is the source of the token that belongs to temporary credentials. Hosts cannot renew it: apply again
	// before it expires.
	SessionToken *SessionToken `json:"sessionToken,omitempty"`
	// InstanceRole uses the IAM role of the control plane nodes, from the EC2 instance metadata service, instead of
	// credentials; false by default. It is experimental. Pods on those nodes can use the role too, unless you block the
	// metadata service.
	InstanceRole bool `json:"instanceRole,omitempty"`
	// Proxy is the HTTP proxy for all requests to this store, from both the hosts and the workstation.
	Proxy *S3Proxy `json:"proxy,omitempty"`
}

// SessionToken is the source of an S3 session token.
type SessionToken struct {
	// File contains the token, and is relative to the cluster file. Set exactly one of file, env and command.
	File string `json:"file,omitempty"`
	// Env is the environment variable that holds the token when Kubewright runs, such as AWS_SESSION_TOKEN.
	Env string `json:"env,omitempty"`
	// Command is a program and its arguments. It runs on the workstation and prints the token.
	Command []string `json:"command,omitempty"`
}

// S3Proxy is an HTTP proxy for an object store.
type S3Proxy struct {
	// URL of the proxy, such as http://proxy.example:3128. The scheme can also be https.
	URL string `json:"url"`
	// Credentials for the proxy.
	Credentials *Credentials `json:"credentials,omitempty"`
}

// DefaultBackups is the default backup directory.
const DefaultBackups = "/var/lib/kubewright/backups"

// setDefaults fills in the unset backup fields. cluster is the cluster's name, the default prefix in S3 stores.
func (b *Backup) setDefaults(cluster string) {
	b.Schedule = cmp.Or(b.Schedule, "0 * * * *")
	b.Retention.setDefaults()
	b.Directory = cmp.Or(b.Directory, DefaultBackups)
	// A custom directory may be on a file server.
	b.Copies = cmp.Or(b.Copies, new(len(b.S3) == 0 && b.Directory == DefaultBackups))

	for i := range b.S3 {
		s := &b.S3[i]
		s.Name = cmp.Or(s.Name, s.Bucket)
		s.Region = cmp.Or(s.Region, "us-east-1")
		s.Prefix = cmp.Or(s.Prefix, cluster)
		if s.PathStyle == nil {
			// AWS's wildcard certificates do not cover the host name of a bucket with a dot.
			s.PathStyle = new(s.Endpoint != "" || strings.Contains(s.Bucket, "."))
		}
	}
}

// bucketName and objectPrefix match the names that all S3-compatible stores accept.
var (
	bucketName   = lazyRegexp(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	objectPrefix = lazyRegexp(`^[A-Za-z0-9][A-Za-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$`)
)

// checkBackup validates the backup section.
func (v *validation) checkBackup(b Backup) {
	if b.Schedule != "" && !isCronSchedule(b.Schedule) {
		v.reject("backup.schedule", `minute, hour, day of the month, month and day of the week, such as "0 */6 * * *"`,
			"%q is invalid", b.Schedule)
	}

	if hourly := b.Retention.Hourly; hourly != nil {
		v.between("backup.retention.hourly", *hourly, 0, 1000)
	}
	if daily := b.Retention.Daily; daily != nil {
		v.between("backup.retention.daily", *daily, 0, 1000)
	}
	v.between("backup.retention.weekly", b.Retention.Weekly, 0, 1000)
	if b.Directory != "" {
		v.checkDedicatedDirectory("backup.directory", b.Directory, DefaultBackups)
	}

	for i, recipient := range b.Recipients {
		v.checkRecipient(fmt.Sprintf("backup.recipients[%d]", i), recipient)
	}
	for i, store := range b.S3 {
		v.checkStore(fmt.Sprintf("backup.s3[%d]", i), store, b.S3[:i])
	}
	if b.HeartbeatURL.Wanted() {
		v.checkHeartbeatURL("backup.heartbeatURL", b.HeartbeatURL)
	}
}

// looksLikeURL matches a URL, even after a path operation has merged its slashes.
var looksLikeURL = lazyRegexp(`(?i)https?:/`)

// checkHeartbeatURL validates the source of the URL. It rejects the URL in place of a file or program, because errors
// quote the names of those.
func (v *validation) checkHeartbeatURL(field string, source HeartbeatURL) {
	v.checkSecretSource(field, source.File, source.Env, source.Command)
	const problem = "the URL is a secret, which must not be in the cluster file"
	if looksLikeURL().MatchString(source.File) {
		v.reject(field+".file", "the path of a file that contains the URL", problem)
	}
	if len(source.Command) > 0 && looksLikeURL().MatchString(source.Command[0]) {
		v.reject(field+".command", "a program that prints the URL", problem)
	}
}

// checkSecretSource validates that exactly one of the fields file, env and command is set.
func (v *validation) checkSecretSource(field, file, env string, command []string) {
	sources := slices.DeleteFunc([]string{file, env, strings.Join(command, " ")},
		func(source string) bool { return source == "" })
	if len(sources) != 1 {
		v.reject(field, "exactly one of file, env and command", "%d sources are set", len(sources))
	}
	v.matches(field+".env", env, envName, "the name of an environment variable")
}

// isCronSchedule reports whether s is a cron schedule without a time zone (TZ=) or an interval (@every).
func isCronSchedule(s string) bool {
	_, err := cron.ParseStandard(s)
	return err == nil && !strings.Contains(s, "=") && !strings.HasPrefix(s, "@every")
}

// checkRecipient validates the public key of a recipient. The message does not repeat a secret key.
func (v *validation) checkRecipient(field, recipient string) {
	if _, err := ParseRecipient(recipient); err == nil {
		return
	}

	const want = "an age public key, which starts with age1; create one with \"kubewright backup key\". " +
		"An ssh-ed25519 or ssh-rsa public key also works"
	switch {
	case strings.HasPrefix(strings.ToUpper(recipient), "AGE-SECRET-KEY"):
		v.reject(field, want, "%s is a secret key, which must not be in the cluster file", "AGE-SECRET-KEY-…")
	case strings.Contains(recipient, "PRIVATE KEY"):
		v.reject(field, want, "this is a private key, which must not be in the cluster file")
	default:
		v.reject(field, want, "%q is not an age public key", recipient)
	}
}

// ParseRecipient parses an entry of Backup.Recipients.
func ParseRecipient(recipient string) (age.Recipient, error) {
	if strings.HasPrefix(recipient, "ssh-") {
		//lint:ignore SA1019 The SSH key is the one key that every operator has, although it is not post-quantum.
		return agessh.ParseRecipient(recipient)
	}
	//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
	return age.ParseX25519Recipient(recipient)
}

// checkStore validates an S3 store. Its name must differ from those of the earlier stores.
func (v *validation) checkStore(field string, s S3Store, earlier []S3Store) {
	if !bucketName().MatchString(s.Bucket) {
		v.wrongOrMissing(field+".bucket", s.Bucket, "the name of a bucket")
	}
	if s.Endpoint != "" && !isStoreEndpoint(s.Endpoint) {
		v.reject(field+".endpoint", "https://host[:port], or http://, without credentials", "%q is invalid",
			withoutSecrets(s.Endpoint))
	}
	v.matches(field+".prefix", s.Prefix, objectPrefix, "letters, digits, and any of - _ . and / between them")

	name := cmp.Or(s.Name, s.Bucket)
	if name != "" && slices.ContainsFunc(earlier, func(o S3Store) bool { return cmp.Or(o.Name, o.Bucket) == name }) {
		v.reject(field+".name", "a unique name", "%s is given twice", name)
	}

	v.checkStoreLogin(field, s)
	if s.Proxy != nil {
		v.checkProxyURL(field+".proxy", s.Proxy.URL)
		if s.Proxy.Credentials != nil {
			v.checkCredentials(field+".proxy.credentials", *s.Proxy.Credentials)
		}
	}
}

// isStoreEndpoint reports whether s is an http or https URL with a host, an optional port and nothing else.
func isStoreEndpoint(s string) bool {
	u, err := url.Parse(s)
	if err != nil || (u.Scheme != "https" && u.Scheme != "http") || u.Hostname() == "" {
		return false
	}
	return u.User == nil && strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.Fragment == ""
}

// checkStoreLogin validates that a store has either credentials or instanceRole, and that a session token has exactly
// one source.
func (v *validation) checkStoreLogin(field string, s S3Store) {
	credentials := s.Credentials
	hasKeys := credentials.isSet()
	switch {
	case s.InstanceRole && (hasKeys || s.SessionToken != nil):
		v.reject(field+".instanceRole", "either instanceRole, or credentials with an optional sessionToken",
			"both are set")
	case !s.InstanceRole && !hasKeys:
		v.wrongOrMissing(field+".credentials", "", "an access key and its secret key, or instanceRole: true")
	case !s.InstanceRole:
		v.checkCredentials(field+".credentials", credentials)
	}

	if token := s.SessionToken; token != nil {
		v.checkSecretSource(field+".sessionToken", token.File, token.Env, token.Command)
	}
}
