package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"tidemark/internal/storage/tier/bucket"
)

const (
	maxTries   = 5
	firstPause = 100 * time.Millisecond
	// maxAnswerBytes limits every answer that is no object. A page of a listing has at most 4 MB.
	maxAnswerBytes = 16 << 20
)

// request is one S3 request.
type request struct {
	op   bucket.Op
	send func(context.Context, *minio.Core) error
	// streams says that the body of the answer is read after send has returned. Closing it ends the try.
	streams bool
	// slow says that the store may work for a long time before it answers.
	slow bool
}

func (s *store) call(ctx context.Context, op bucket.Op, send func(context.Context, *minio.Core) error) error {
	return s.do(ctx, request{op: op, send: send})
}

// do repeats a request after failures that may pass.
func (s *store) do(ctx context.Context, r request) error {
	// limit does not end the body of a Get, whose reader sets the pace.
	limit, cancel := ctx, context.CancelFunc(func() {})
	if s.settings.CallTimeout > 0 {
		limit, cancel = context.WithTimeout(ctx, s.settings.CallTimeout)
	}
	defer cancel()
	var last error
	for n := 0; n < maxTries && pause(limit, n); n++ {
		again, err := s.try(ctx, limit, r)
		if err == nil {
			return nil
		}
		if limit.Err() != nil {
			break
		}
		if last = err; !again {
			return err
		}
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case limit.Err() == nil:
		return fmt.Errorf("%w (tried %d times)", last, maxTries)
	case last != nil:
		return fmt.Errorf("%w (tried until storage.s3.api.call.timeout had passed)", last)
	default:
		return fmt.Errorf("%s did not answer within %v (storage.s3.api.call.timeout)", s.endpoint, s.settings.CallTimeout)
	}
}

// pause waits after n failures, and reports whether ctx is still alive.
func pause(ctx context.Context, n int) bool {
	if n > 0 {
		longest := firstPause << (n - 1)
		select {
		case <-time.After(longest/2 + rand.N(longest/2)):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// try sends a request once. again says that another try may succeed.
func (s *store) try(ctx, limit context.Context, r request) (again bool, err error) {
	keys, err := s.keys.get(limit)
	if err != nil {
		return false, err
	}
	a := &attempt{store: s, keys: keys, region: *s.region.Load(), patience: s.settings.AttemptTimeout, streams: r.streams}
	if r.slow {
		a.patience = max(a.patience, 10*usualAttemptTimeout)
	}
	a.ctx, a.cancel = context.WithCancel(ctx)
	a.watchdog = time.AfterFunc(a.patience, a.giveUp)
	defer a.watchdog.Stop()
	defer context.AfterFunc(limit, a.cancel)()
	// A client is cheap. One for each try binds even the methods without a context to ours.
	client, err := minio.NewCore(s.endpoint.Host, &minio.Options{Secure: s.endpoint.Scheme == "https", Transport: a,
		Creds:  credentials.NewStaticV4(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken),
		Region: a.region, BucketLookup: s.lookup(), MaxRetries: 1})
	if err == nil {
		client.SetS3EnableDualstack(false) // firewalls that were set up for Kafka know only the usual host
		err = r.send(a.ctx, client)
	}
	if err != nil || !r.streams {
		a.cancel()
	}
	if err == nil {
		return false, nil
	}
	if broken := a.broken.Load(); broken != nil {
		return s.judgeConnection(*broken)
	}
	return s.judge(r.op, err, keys, a.region)
}

// attempt is the transport of one try. It counts the request and its bytes, and gives up when they stop moving.
type attempt struct {
	store    *store
	keys     keys
	region   string
	ctx      context.Context // it lives for one request
	cancel   context.CancelFunc
	patience time.Duration
	watchdog *time.Timer
	streams  bool
	// broken is the first failure of the connection. minio-go would add the URL, which shows a masked prefix.
	broken atomic.Pointer[error]
}

func (a *attempt) giveUp() {
	_ = a.breaks(fmt.Errorf("nothing arrived for %v (storage.s3.api.call.attempt.timeout)", a.patience))
	a.cancel()
}

// breaks returns the first failure.
func (a *attempt) breaks(err error) error {
	a.broken.CompareAndSwap(nil, &err)
	return *a.broken.Load()
}

func (a *attempt) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.WithContext(a.ctx)
	if query := r.URL.Query(); query.Has("uploads") && query.Has("delimiter") {
		// minio-go sends an empty delimiter, with which rclone lists no unfinished upload.
		query.Del("delimiter")
		r = r.Clone(a.ctx)
		r.URL.RawQuery = s3utils.QueryEncode(query)
		r = signer.SignV4(*r, a.keys.AccessKeyID, a.keys.SecretAccessKey, a.keys.SessionToken, a.region)
	}
	if r.Body != nil {
		r.Body = sentBody{r.Body, a}
	}
	bucket.Count(a.ctx, 1, 0)
	answer, err := a.store.transport.RoundTrip(r)
	if err != nil {
		return nil, a.breaks(err)
	}
	body := &receivedBody{ReadCloser: answer.Body, attempt: a, left: maxAnswerBytes}
	body.isObject = a.streams && (answer.StatusCode == http.StatusOK || answer.StatusCode == http.StatusPartialContent)
	answer.Body = body
	return answer, nil
}

type sentBody struct {
	io.ReadCloser
	*attempt
}

func (b sentBody) Read(p []byte) (int, error) {
	b.watchdog.Reset(b.patience)
	n, err := b.ReadCloser.Read(p)
	bucket.Count(b.ctx, 0, int64(n))
	return n, err
}

type receivedBody struct {
	io.ReadCloser
	*attempt
	isObject bool
	left     int64 // unless it is an object
}

func (b *receivedBody) Read(p []byte) (int, error) {
	b.watchdog.Reset(b.patience)
	n, err := b.ReadCloser.Read(p)
	b.watchdog.Stop()
	bucket.Count(b.ctx, 0, int64(n))
	if b.left -= int64(n); b.left < 0 && !b.isObject {
		err = errors.New("the answer is too long")
	}
	if err != nil && !bucket.IsEnd(err) {
		err = b.breaks(err)
		b.cancel()
	}
	return n, err
}

func (b *receivedBody) Close() error {
	err := b.ReadCloser.Close()
	if b.isObject {
		b.cancel()
	}
	return err
}
