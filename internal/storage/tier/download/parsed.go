package download

import (
	"context"
	"io"

	"tidemark/internal/storage/tier/bucket"
)

// Parser turns a whole object into a value that nobody changes. It returns the memory that the value keeps.
type Parser func(body io.Reader) (value any, bytes int64, err error)

// Parsed returns the value of an object, which parse makes within room bytes of memory unless the cache has it. The
// same object with another room is another value. Every error is a [segment.ErrRemoteFailed].
func (c *Cache) Parsed(ctx context.Context, p Place, room int64, parse Parser) (any, error) {
	blocks, err := c.acquire(ctx, &whole{p, room, parse}, 0, 1)
	if err != nil {
		return nil, Failed(p.Shown, err)
	}
	defer c.release(blocks)
	if err := blocks[0].wait(ctx); err != nil {
		return nil, Failed(p.Shown, err)
	}
	return blocks[0].value, nil
}

// whole is an object of one block, whose size is not known.
type whole struct {
	at    Place
	bytes int64
	parse Parser
}

func (w *whole) place() Place              { return w.at }
func (w *whole) name() name                { return name{w.at.Key, w.bytes} }
func (w *whole) room(int) int64            { return w.bytes }
func (w *whole) stored(int) (int64, int64) { return 0, bucket.ToEnd }

func (w *whole) read(body io.Reader, _ int, _ *pages) (paged, any, int64, error) {
	value, bytes, err := w.parse(body)
	return paged{}, value, bytes, err
}
