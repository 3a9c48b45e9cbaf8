package limit

// Pool shares a limited resource, such as watches, among holders so that none can starve the others. It is not safe for
// concurrent use.
type Pool struct {
	most  int
	total int
	held  map[string]int
}

// NewPool returns a pool with the given limit for a single holder.
func NewPool(most int) *Pool { return &Pool{most: most, held: map[string]int{}} }

// Fits reports whether holder may take n more.
func (p *Pool) Fits(holder string, n int) bool { return fair(p.held[holder]+n, p.total+n, p.most) }

// Add counts n more for holder, whether they fit or not. A negative n gives them back.
func (p *Pool) Add(holder string, n int) {
	p.total += n
	if p.held[holder] += n; p.held[holder] == 0 {
		delete(p.held, holder)
	}
}

// fair reports whether one holder may have held units while total are in use. The pool's capacity is 2*most, and a
// holder must leave as much free as it holds. So the first greedy holder gets most, the second most/2, and so on. Every
// holder is guaranteed most/100.
func fair(held, total, most int) bool { return held <= most/100 || held <= 2*most-total }
