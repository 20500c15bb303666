package ordered

// Diff returns the values that only before has and those that only after has, in the order of their keys. A key with
// another value is in both lists. If one map was made from the other, the cost follows the number of changes.
func Diff[K any, V comparable](before, after Map[K, V]) (removed, added []V) {
	a, b := cursor[K, V]{next: before.root}, cursor[K, V]{next: after.root}
	for {
		switch {
		case a.next != nil && a.next == b.next:
			a.next, b.next = nil, nil
		case a.next.len() > b.next.len():
			a.descend()
		case b.next != nil:
			b.descend()
		case len(a.path) == 0 && len(b.path) == 0:
			return removed, added
		case len(b.path) == 0 || len(a.path) > 0 && after.compare(a.key(), b.key()) < 0:
			removed = append(removed, a.pop())
		case len(a.path) == 0 || after.compare(a.key(), b.key()) > 0:
			added = append(added, b.pop())
		default:
			if old, fresh := a.pop(), b.pop(); old != fresh {
				removed, added = append(removed, old), append(added, fresh)
			}
		}
	}
}

// cursor walks a tree in order. What is left of it is the subtree next, and then each node of path, from the last to
// the first, with its right subtree.
type cursor[K, V any] struct {
	next *node[K, V]
	path []*node[K, V]
}

func (c *cursor[K, V]) descend() { c.path, c.next = append(c.path, c.next), c.next.left }

func (c *cursor[K, V]) key() K { return c.path[len(c.path)-1].key }

func (c *cursor[K, V]) pop() V {
	n := c.path[len(c.path)-1]
	c.path, c.next = c.path[:len(c.path)-1], n.right
	return n.value
}
