// Package quota holds the rule of the operator's quota: when the Primary takes puts, and what everybody says
// of it.
package quota

import "fmt"

// Use is what the Primary's data takes of the quota, in bytes.
type Use struct {
	InUse  int64 // 0: not known
	Limit  int64 // the quota; 0: there is none
	Wanted int64 // size of the put that was refused for lack of room; 0: none was, or there has been room since
}

// Admit decides on a request of size bytes that may store values, and returns what Wanted is from then on. The first put
// without room raises the alarm, as in etcd: no other is taken either, however small, until that one would have room.
// So puts are refused exactly while Reached says so.
func (u Use) Admit(size int64) (wanted int64, ok bool) {
	switch {
	case u.Reached():
		return u.Wanted, false
	case u.Limit > 0 && u.InUse+size > u.Limit:
		return size, false
	}
	return 0, true
}

// Reached reports whether the alarm NOSPACE is raised for the quota: a put didn't fit, and still wouldn't.
func (u Use) Reached() bool { return u.Limit > 0 && u.Wanted > 0 && u.InUse+u.Wanted > u.Limit }

// String says it to people.
func (u Use) String() string {
	const mb = 1 << 20
	return fmt.Sprintf("%d of the %d MB of quota_mb are in use", u.InUse/mb, u.Limit/mb)
}

// Near reports whether somebody should look: four fifths of the quota are in use. The alert NetsyQuotaNear says the same.
func (u Use) Near() bool { return u.Limit > 0 && u.InUse > u.Limit/5*4 }
