package journal

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestDirectIOPadsToAtMostAPage(t *testing.T) {
	for _, c := range []struct {
		name                 string
		mask, offset, memory uint32
		want                 bool
	}{
		{"ext4", unix.STATX_DIOALIGN, 512, 4, true},
		{"sectors of 4 KiB", unix.STATX_DIOALIGN, 4096, 4096, true},
		{"ZFS", unix.STATX_DIOALIGN, 128 << 10, 4096, false},
		{"no direct I/O", unix.STATX_DIOALIGN, 0, 0, false},
		{"an old kernel", 0, 512, 512, false},
	} {
		st := unix.Statx_t{Mask: c.mask, Dio_offset_align: c.offset, Dio_mem_align: c.memory}
		if _, got := directAlignment(&st); got != c.want {
			t.Errorf("%s: direct I/O is %t, want %t", c.name, got, c.want)
		}
	}
}
