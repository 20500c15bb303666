package download

import (
	"context"
	"io"

	"tidemark/internal/storage/tier/bucket"
)

// Parser converts a whole object to an immutable value. It also returns the memory that the value retains.
type Parser func(body io.Reader) (parsed any, bytes int64, err error)

// Parsed returns the parsed value of an object. On a cache miss it calls the parser, which may use up to maxBytes of
// memory. That limit is part of the cache key. Every error matches [segment.ErrRemoteFailed].
func (c *Cache) Parsed(ctx context.Context, p Location, maxBytes int64, parse Parser) (any, error) {
	return c.parsed(ctx, &wholeObject{p, maxBytes, parse})
}

func (c *Cache) parsed(ctx context.Context, src source) (any, error) {
	p := src.location()
	blocks, err := c.acquire(ctx, src, 0, 1)
	if err != nil {
		return nil, Failed(p.Shown, err)
	}
	defer c.release(blocks)
	if err := blocks[0].wait(ctx); err != nil {
		return nil, Failed(p.Shown, err)
	}
	return blocks[0].parsed, nil
}

// wholeObject is a source that treats an entire object of unknown size as one block.
type wholeObject struct {
	at    Location
	bytes int64
	parse Parser
}

func (w *wholeObject) location() Location        { return w.at }
func (w *wholeObject) name() cacheKey            { return cacheKey{w.at.Key, w.bytes} }
func (w *wholeObject) peakMemory(int) int64      { return w.bytes }
func (w *wholeObject) stored(int) (int64, int64) { return 0, bucket.ToEnd }

func (w *wholeObject) read(body io.Reader, _ int, _ *pageAllocator) (pagedBuffer, any, int64, error) {
	parsed, bytes, err := w.parse(body)
	return pagedBuffer{}, parsed, bytes, err
}

// Head returns the first bytes of an object, which the caller must not modify, or nil if there is no such object. Both
// results are cached. Every error matches [segment.ErrRemoteFailed].
func (c *Cache) Head(ctx context.Context, p Location, size int64) ([]byte, error) {
	value, err := c.parsed(ctx, &objectHead{wholeObject{p, size, func(body io.Reader) (any, int64, error) {
		head := make([]byte, size)
		_, err := io.ReadFull(body, head)
		return head, size, truncatedError(err, size)
	}}})
	head, _ := value.([]byte)
	return head, err
}

// objectHead is a source whose only block is the start of an object that may be missing.
type objectHead struct{ wholeObject }

func (h *objectHead) stored(int) (int64, int64) { return 0, h.bytes }
