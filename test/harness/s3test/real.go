//go:build oracle

package s3test

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

// rcloneCacheTime is how long rclone caches a directory listing. With 0 it saturates the CPU after parallel writes, and
// a request takes minutes.
const rcloneCacheTime = 2 * time.Millisecond

// Rclone serves the directory root/shelf as the bucket, and creates it if need be. Kafka's plug-in can share the
// directory.
func Rclone(t testing.TB, root string) *Server {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(root, Bucket), 0o755); err != nil {
		t.Fatal(err)
	}
	addr := fmt.Sprintf("127.0.0.1:%d", proc.FreePorts(t, 1)[0])
	proc.Start(t, "rclone", Program(t, "rclone"), "serve", "s3", root, "--addr", addr,
		"--auth-key", AccessKey+","+SecretKey, "--dir-cache-time", rcloneCacheTime.String(), "--etag-hash", "",
		"--config", os.DevNull,
	).WaitListening(t, addr)
	rclone := proxy(t, addr)
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(rcloneCacheTime) // so that the request sees all that was done to the directory before it
		rclone.ServeHTTP(w, r)
	}))
}

// Seaweed starts SeaweedFS, which is stricter than rclone and takes some seconds to start.
func Seaweed(t testing.TB) *Server {
	t.Helper()
	args := []string{"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey, Program(t, "weed"), "server",
		"-dir=" + t.TempDir(), "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=256", "-volume.preStopSeconds=0", "-s3", "-s3.port.iceberg=0"}
	ports := proc.FreePorts(t, 8)
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", part, ports[2*i+1]))
	}
	addr := fmt.Sprintf("127.0.0.1:%d", ports[0])
	proc.Start(t, "weed", "env", args...).WaitListening(t, addr)
	client, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region,
		MaxRetries: 1, Transport: &http.Transport{DisableKeepAlives: true}})
	if err != nil {
		t.Fatal(err)
	}
	eventually.NoError(t, func() error { return client.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}) })
	return serve(t, proxy(t, addr))
}

// Program finds a server on PATH, or where .ci/install puts it.
func Program(t testing.TB, name string) string {
	t.Helper()
	cache, _ := os.UserCacheDir() // without one, only PATH and the variable count
	folder := cmp.Or(os.Getenv("TIDEMARK_S3_SERVERS"), filepath.Join(cache, "tidemark-s3"))
	for _, candidate := range []string{name, filepath.Join(folder, "bin", name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is neither on PATH nor in %s: run .ci/install, or install rclone and seaweedfs", name, folder)
	return ""
}

// proxy keeps the Host of a request, which is signed.
func proxy(t testing.TB, addr string) http.Handler {
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	return &httputil.ReverseProxy{Transport: transport, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", addr }}
}
