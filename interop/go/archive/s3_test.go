package archive

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tenet.test/interop/server"
)

// seaweed starts SeaweedFS, and returns the URL of an archive in it.
func seaweed(t *testing.T) string {
	args := []string{"server", "-s3", "-dir", t.TempDir(), "-ip", "127.0.0.1", "-ip.bind", "127.0.0.1", "-master.volumeSizeLimitMB", "64"}
	s3 := port(t)
	for _, part := range []string{"master", "volume", "filer"} {
		args = append(args, "-"+part+".port", port(t), "-"+part+".port.grpc", port(t))
	}
	background(t, "weed", append(args, "-s3.port", s3, "-s3.port.grpc", port(t))...)
	endpoint := "http://127.0.0.1:" + s3
	server.Eventually(t, "no bucket", func() error {
		command := exec.Command("rclone", "mkdir", "--retries", "1", "--low-level-retries", "1", ":s3:tenet",
			"--s3-provider", "SeaweedFS", "--s3-endpoint", endpoint, "--s3-access-key-id", accessKey, "--s3-secret-access-key", secretKey)
		if output, err := command.CombinedOutput(); err != nil {
			return errors.New(string(output))
		}
		return nil
	})
	return "s3://tenet/cluster?endpoint=" + endpoint
}

// rclone starts rclone's S3 server with the bucket "tenet", and returns its URL.
func rclone(t *testing.T) *url.URL {
	folder, at := t.TempDir(), address(t)
	must(t, os.Mkdir(filepath.Join(folder, "tenet"), 0o700))
	background(t, "rclone", "serve", "s3", "--addr", at, "--auth-key", accessKey+","+secretKey, folder)
	server.Eventually(t, "no S3 server", func() error {
		response, err := http.Get("http://" + at)
		if err == nil {
			response.Body.Close()
		}
		return err
	})
	return &url.URL{Scheme: "http", Host: at}
}

func TestABadBucketAndALostShipperStopNoWriteAndLeaveNoGap(t *testing.T) {
	t.Parallel()
	behind := rclone(t)
	var conduct atomic.Value
	conduct.Store("sound")
	proxy := httputil.NewSingleHostReverseProxy(behind)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for conduct.Load() == "hangs" && r.Context().Err() == nil {
			time.Sleep(20 * time.Millisecond)
		}
		if conduct.Load() == "full" && r.Method == http.MethodPut {
			http.Error(w, "<Error><Code>QuotaExceeded</Code><Message>"+accessKey+" has no space</Message></Error>", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	defer conduct.Store("sound")
	keys := keyFile(t, strings.Repeat("k", 32))
	direct := "s3://tenet/a/b?endpoint=" + behind.String()
	c := server.ClusterFor(t, 3, "--backup-url", "s3://tenet/a/b?endpoint="+front.URL, "--backup-key-file", keys, "--snapshot-count", "20")
	client := c.ClientFor(t)
	archived(t, direct, put(t, client, "sound", 10))

	for _, fault := range []string{"hangs", "full"} {
		conduct.Store(fault)
		for began := time.Now(); time.Since(began) < 3*time.Second; time.Sleep(20 * time.Millisecond) {
			put(t, client, fault, 1)
		}
	}
	failing := c.Members[first(t, `tenet_backup_failing{cause="archive"}`, c.Members...)]
	says(t, false, exec.Command(binary(t), "ctl", "--endpoints", failing.Endpoint(), "doctor"), "cannot write its archive")
	conduct.Store("sound")
	archived(t, direct, put(t, client, "again", 10))

	shipper := c.Members[first(t, "tenet_backup_shipping", c.Members...)]
	must(t, shipper.Kill())
	var last int64
	server.Eventually(t, "no write", func() error {
		response, err := client.Put(within(t), "without", "the shipper")
		if err == nil {
			last = response.Header.Revision
		}
		return err
	})
	if found := archived(t, direct, last); len(found.Spans) != 1 || len(found.Gaps) != 0 {
		t.Errorf("the archive has %+v", found)
	}
	says(t, true, backup(t, "verify", direct, "--backup-key-file", keys), "The archive is sound")
	says(t, false, backup(t, "verify", direct), "is encrypted with key")

	must(t, shipper.Again())
	if !strings.Contains(failing.Log(), "QuotaExceeded") {
		t.Errorf("the log does not say why: %s", failing.LogTail())
	}
	for _, member := range c.Members {
		shown := member.Log() + page(t, member, "/metrics") + page(t, member, "/debug/vars")
		if strings.Contains(shown, accessKey) || strings.Contains(shown, secretKey) {
			t.Errorf("credentials are shown: %s", member.LogTail())
		}
	}
}

func TestCredentialsInAURLAreRefusedAndNotRepeated(t *testing.T) {
	url := "s3://" + accessKey + ":" + secretKey + "@tenet/a?endpoint=http://" + address(t)
	start := exec.Command(binary(t), "--data-dir", t.TempDir())
	start.Env = append(os.Environ(), "ETCD_BACKUP_URL="+url)
	for _, command := range []*exec.Cmd{start, backup(t, "status", url), exec.Command(binary(t), "util", "snapshot", "list", url)} {
		if output := says(t, false, command, "must not have credentials"); strings.Contains(output, secretKey) {
			t.Errorf("the secret is in %s", output)
		}
	}
}
