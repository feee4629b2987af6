package v1alpha1

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/robfig/cron/v3"
)

// Backup is how the state of a cluster is saved, and its keys. Control planes do that by themselves. Of an external
// etcd there are no backups: it is saved where it runs.
type Backup struct {
	// Disabled stops taking backups, and deletes none; false by default.
	Disabled bool `json:"disabled,omitempty"`
	// Schedule is when a backup is taken, as cron has it, by the time zone of hosts: "30 */6 * * *"; "0 * * * *", every
	// hour, by default.
	Schedule string `json:"schedule,omitempty"`
	// Retention keeps the newest backup of each of the last hours, days and weeks that have any.
	Retention Retention `json:"retention,omitempty"`
	// Directory of control planes for their backups, and for nothing else; /var/lib/kubewright/backups by default.
	// Resetting a control plane deletes this directory; another directory is kept.
	Directory string `json:"directory,omitempty"`
	// Recipients are public keys of age, such as age1…, whose owners can open backups. Without one, no backup can be
	// opened once all control planes are lost.
	Recipients []string `json:"recipients,omitempty"`
	// S3 are buckets that get copies, so that backups outlive the control planes.
	S3 []S3Store `json:"s3,omitempty"`
}

// Retention is how many backups are kept: the newest one of each of the last hours, days and weeks that have any.
type Retention struct {
	// Hourly is how many hourly backups are kept; 48 by default, if none of the three is given.
	Hourly int `json:"hourly,omitempty"`
	// Daily is how many daily backups are kept.
	Daily int `json:"daily,omitempty"`
	// Weekly is how many weekly backups are kept.
	Weekly int `json:"weekly,omitempty"`
}

// S3Store is a bucket of a store that speaks S3.
type S3Store struct {
	// Name by which it is known here; that of its bucket by default.
	Name string `json:"name,omitempty"`
	// Endpoint is the store's URL, such as https://s3.example.com:9000; that of AWS by default.
	Endpoint string `json:"endpoint,omitempty"`
	// Region of the bucket; us-east-1 by default, which stores accept that have none.
	Region string `json:"region,omitempty"`
	// Bucket to write to. Create it first.
	Bucket string `json:"bucket"`
	// Prefix begins the names of what is kept, like a directory; the name of the cluster by default.
	Prefix string `json:"prefix,omitempty"`
	// PathStyle has the bucket's name in the path and not in the server's name; true by default, if an endpoint is
	// given.
	PathStyle *bool `json:"pathStyle,omitempty"`
	// CA is a file of certificates, relative to the cluster file, that are trusted besides the hosts' own.
	CA string `json:"ca,omitempty"`
	// Credentials are the access key, as username, and where the secret key is found, as its password.
	Credentials Credentials `json:"credentials"`
}

// DefaultBackups is the usual directory of backups.
const DefaultBackups = "/var/lib/kubewright/backups"

func (b *Backup) setDefaults(cluster string) {
	b.Schedule = cmp.Or(b.Schedule, "0 * * * *")
	if b.Retention == (Retention{}) {
		b.Retention.Hourly = 48
	}
	b.Directory = cmp.Or(b.Directory, DefaultBackups)
	for i := range b.S3 {
		s := &b.S3[i]
		s.Name, s.Region, s.Prefix = cmp.Or(s.Name, s.Bucket), cmp.Or(s.Region, "us-east-1"), cmp.Or(s.Prefix, cluster)
		if s.PathStyle == nil {
			s.PathStyle = new(s.Endpoint != "")
		}
	}
}

// bucketName and objectPrefix are what all stores agree on.
var (
	bucketName   = form(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	objectPrefix = form(`^[A-Za-z0-9][A-Za-z0-9._-]*(/[A-Za-z0-9][A-Za-z0-9._-]*)*$`)
)

// checkBackup checks what a file says of backups.
func (v *validation) checkBackup(b Backup) {
	if b.Schedule != "" {
		_, err := cron.ParseStandard(b.Schedule)
		if err != nil || strings.ContainsAny(b.Schedule, "=") || strings.HasPrefix(b.Schedule, "@every") {
			v.say("backup.schedule", `minute, hour, day of the month, month and day of the week, such as "0 */6 * * *"`,
				"%q is invalid", b.Schedule)
		}
	}
	v.between("backup.retention.hourly", b.Retention.Hourly, 0, 1000)
	v.between("backup.retention.daily", b.Retention.Daily, 0, 1000)
	v.between("backup.retention.weekly", b.Retention.Weekly, 0, 1000)
	if b.Directory != "" {
		v.checkOwnDirectory("backup.directory", b.Directory, DefaultBackups)
	}
	for i, r := range b.Recipients {
		if _, err := age.ParseX25519Recipient(r); err != nil {
			what := "%q is no such key"
			if strings.HasPrefix(strings.ToUpper(r), "AGE-SECRET-KEY") {
				r, what = "AGE-SECRET-KEY-…", "%s is the secret key, which belongs into no cluster file"
			}
			v.say(fmt.Sprintf("backup.recipients[%d]", i),
				"a public key of age, which begins with age1: \"kubewright backup key\" makes one", what, r)
		}
	}
	for i, s := range b.S3 {
		field := fmt.Sprintf("backup.s3[%d]", i)
		if !bucketName().MatchString(s.Bucket) {
			v.wrongOrMissing(field+".bucket", s.Bucket, "the name of a bucket")
		}
		if u, err := url.Parse(s.Endpoint); s.Endpoint != "" && (err != nil || u.Scheme != "https" &&
			u.Scheme != "http" || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" ||
			u.RawQuery != "" || u.Fragment != "") {
			v.say(field+".endpoint", "https://host[:port], or http://, without credentials", "%q is invalid",
				withoutSecrets(s.Endpoint))
		}
		v.matches(field+".prefix", s.Prefix, objectPrefix, "letters, digits, and any of - _ . and / between them")
		name := cmp.Or(s.Name, s.Bucket)
		if slices.ContainsFunc(b.S3[:i],
			func(o S3Store) bool { return cmp.Or(o.Name, o.Bucket) == name && name != "" }) {
			v.say(field+".name", "a unique name", "%s is given twice", name)
		}
		v.checkCredentials(field+".credentials", s.Credentials)
	}
}
