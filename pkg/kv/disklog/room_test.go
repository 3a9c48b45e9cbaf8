package disklog

import "testing"

func TestShortOfRoom(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		total, inUse, free, put int64
		want                    bool
	}{
		{4, 4, 0, 1, false}, // too little history to matter
		{16, 16, 10, 1, false},
		{16, 16, 9, 1, true},
		{100, 100, 27, 1, false},
		{100, 100, 26, 1, true},
		{100, 80, 2, 1, false}, // free pages are used again
		{9000, 9000, 104, 20, false},
		{9000, 9000, 103, 20, true},
	} {
		size := fileSize{total: c.total * mb, inUse: c.inUse * mb, disk: disk{size: 1 << 40, free: c.free * mb}}
		if size.shortOf(c.put*mb) != c.want {
			t.Errorf("%+v", c)
		}
	}

	s := openDir(t, t.TempDir())
	if s.db.size.Load().disk.size == 0 {
		t.Error("the disk was not measured")
	}
	s.db.size.Store(&fileSize{total: minFree, inUse: minFree, disk: disk{size: minFree}})
	if short, _ := s.ShortOfRoom(0); short {
		t.Error("room that was made since the last write is not seen")
	}
	if short, byHistory := s.ShortOfRoom(1 << 60); !short || byHistory {
		t.Errorf("more than any disk has: short %t, by history %t", short, byHistory)
	}
}
