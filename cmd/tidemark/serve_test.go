package main

import (
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/cmd/internal/cli"
)

// Each of the signals stops the broker in good order: the directory has the marker of a clean stop.
func TestServeStopsBySignal(t *testing.T) {
	// Under nohup the broker ignores SIGHUP. Listening for the signal undoes that for this process.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	for _, sent := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		t.Run(sent.String(), func(t *testing.T) {
			dir := t.TempDir()
			var out, errs lockedBuffer
			env := &cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Now: time.Now}
			status := make(chan int)
			go func() {
				status <- run(t.Context(), env, []string{"tidemark", "serve", "--data", dir, "--listen", "127.0.0.1:0",
					"--set", "tidemark.admin.listener="})
			}()
			for !strings.Contains(out.String(), "is ready") {
				select {
				case s := <-status:
					t.Fatalf("status %d before it was ready: %s", s, errs.String())
				case <-time.After(10 * time.Millisecond):
				}
			}
			if err := syscall.Kill(os.Getpid(), sent); err != nil {
				t.Fatal(err)
			}
			if s := <-status; s != 0 {
				t.Errorf("status %d, want 0: %s", s, errs.String())
			}
			if _, err := os.Stat(dir + "/.kafka_cleanshutdown"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRepeatedSignalCountsOnlyAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		received := make(chan os.Signal, 2)
		signals := withoutEchoes(received)
		for want := 1; want <= 2; want++ {
			received <- syscall.SIGTERM
			received <- syscall.SIGTERM
			if time.Sleep(echoTime); len(signals) != want {
				t.Errorf("%d signals count, want %d", len(signals), want)
			}
		}
	})
}
