//go:build programs

package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"flag"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"k8s.io/apimachinery/pkg/util/wait"
)

var minioProgram = flag.String("minio", "minio", "path of the MinIO server")

// startMinIO starts a MinIO server on loopback, and returns a bucket whose objects are locked for a day.
func startMinIO(t *testing.T) S3 {
	listener := noError(net.Listen("tcp", "127.0.0.1:0"))
	address := listener.Addr().String()
	_ = listener.Close()
	s := testStore(onlyTo(t, address))
	s.Endpoint = "http://" + address
	s.Prefix = "prod"
	s.SecretKey = "hunter2hunter2"
	dir := t.TempDir()
	server := exec.CommandContext(t.Context(), *minioProgram, "server", "--quiet", "--address", address,
		filepath.Join(dir, "data"))
	server.Env = []string{"HOME=" + dir, "MINIO_ROOT_USER=" + s.AccessKey, "MINIO_ROOT_PASSWORD=" + s.SecretKey,
		"MINIO_SITE_REGION=" + s.Region, "MINIO_UPDATE=off", "MINIO_BROWSER=off"}
	server.Stdout = t.Output()
	server.Stderr = t.Output()

	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	var last error
	if err := wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, time.Minute, true,
		func(ctx context.Context) (bool, error) {
			last = s.withClient(ctx, func(c *s3Client) error {
				return c.api.MakeBucket(ctx, s.Bucket, minio.MakeBucketOptions{Region: s.Region, ObjectLocking: true})
			})
			return last == nil, nil
		}); err != nil {
		t.Fatalf("creating the bucket: %v", last)
	}

	if err := s.withClient(t.Context(), func(c *s3Client) error {
		return c.api.SetObjectLockConfig(t.Context(), s.Bucket, new(minio.Compliance), new(uint(1)), new(minio.Days))
	}); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestMinIO stores backups in a real bucket with Object Lock.
func TestMinIO(t *testing.T) {
	s := startMinIO(t)
	t.Run("small backup", func(t *testing.T) { storeAndDelete(t, s, 100) })
	t.Run("multipart backup", func(t *testing.T) { storeAndDelete(t, s, partSize+100) })
	t.Run("probe", func(t *testing.T) {
		if result, err := s.Probe(t.Context()); err != nil || result != (ProbeResult{}) {
			t.Errorf("Probe() = %+v, %v; want an empty result", result, err)
		}
	})

	t.Run("temporary credentials that cannot delete", func(t *testing.T) {
		role := credentials.STSAssumeRole{Client: noError(s.transport()).client, STSEndpoint: s.Endpoint,
			Options: credentials.STSAssumeRoleOptions{AccessKey: s.AccessKey, SecretKey: s.SecretKey,
				Location: s.Region,
				Policy: `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Resource": ["arn:aws:s3:::*"],
					"Action": ["s3:ListBucket", "s3:GetObject", "s3:PutObject"]}]}`}}
		v := noError(role.RetrieveWithCredContext(nil))
		temporary := s.WithKeys(S3Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken})
		if result, err := temporary.Probe(t.Context()); err != nil || result.Undeleted == "" {
			t.Errorf("Probe() without the right to delete = %+v, %v; want Undeleted to be set", result, err)
		}
		if all, err := temporary.List(t.Context()); err != nil || len(all) != 0 {
			t.Errorf("with a leftover test object, List returned %+v, %v", all, err)
		}

		temporary.SessionToken = ""
		_, err := temporary.Probe(t.Context())
		wantError(t, err, "session token")
	})

	t.Run("mistakes", func(t *testing.T) {
		for want, change := range map[string]func(*S3){
			"set region: eu":              func(s *S3) { s.Region = "us-east-1" },
			"the secret key was rejected": func(s *S3) { s.SecretKey = "wrong" },
			"unknown access key":          func(s *S3) { s.AccessKey = "wrong" },
			"create it first":             func(s *S3) { s.Bucket = "wrong" },
		} {
			wrong := s
			change(&wrong)
			_, err := wrong.Probe(t.Context())
			wantError(t, err, want)
		}
	})
}

func storeAndDelete(t *testing.T, s S3, size int64) {
	file := noError(os.Create(filepath.Join(t.TempDir(), "backup")))
	defer func() { _ = file.Close() }()

	sent := sha256.New()
	received := sha256.New()
	noError(io.CopyN(io.MultiWriter(file, sent), rand.Reader, size))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := s.Put(t.Context(), Info{Format: Format, Name: testName, Size: size}, file); err != nil {
		t.Fatal(err)
	}

	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > partSize/8 {
		t.Errorf("the upload allocated %d bytes", allocated)
	}
	if all, err := s.List(t.Context()); err != nil || len(all) != 1 || all[0].Size != size {
		t.Fatalf("List returned %+v, %v", all, err)
	}

	body := noError(s.Open(t.Context(), testName))
	defer func() { _ = body.Close() }()
	if _, err := io.Copy(received, body); err != nil || !bytes.Equal(received.Sum(nil), sent.Sum(nil)) {
		t.Errorf("the download differs from the upload: %v", err)
	}

	if err := s.withClient(t.Context(), func(c *s3Client) error {
		_, _, err := c.api.GetObjectRetention(t.Context(), s.Bucket, s.key(testName, backupSuffix), "")
		return err
	}); err != nil {
		t.Errorf("the backup is not locked: %v", err)
	}
	if err := s.Delete(t.Context(), testName); err != nil {
		t.Fatal(err)
	}

	if all, err := s.List(t.Context()); err != nil || len(all) != 0 {
		t.Errorf("after Delete, List returned %+v, %v", all, err)
	}
}
