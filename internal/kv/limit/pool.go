package limit

// This file divides something that is limited, such as watches, among those who ask for it, so that none of them
// can shut the others out.

// Pool counts how much each holder has taken. It is not safe for concurrent use.
type Pool struct {
	most  int
	total int
	held  map[string]int
}

// NewPool returns a pool of which one holder can take at most most.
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

// fair reports whether one holder may have held while all together have total. The pool has twice most, and a holder
// must leave as much of it free as it has itself: the first greedy one gets most, the second half as much, and so on.
// A hundredth of most is guaranteed to every holder, however many are greedy.
func fair(held, total, most int) bool { return held <= most/100 || held <= 2*most-total }
