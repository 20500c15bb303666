// Package download keeps what was read from a store of objects in one cache of limited size.
//
// An object is cut into blocks, and a block is downloaded, kept and dropped as a whole. It is in the cache from the
// moment its request starts, so readers share requests and downloads under way count towards the limit. A request
// belongs to no caller: it goes on when the caller gives up, and the next call finds its bytes.
//
// A block is pinned by its request, by each call that waits for it, and by a stream (a reader that goes in order) for
// which it was read ahead. Only blocks without a pin are dropped. Streams hold at most half of the cache and no call
// asks for more than the other half, so every call gets its room in the end.
//
// One mutex guards all of it. Nobody holds it during I/O, decoding or copying.
package download
