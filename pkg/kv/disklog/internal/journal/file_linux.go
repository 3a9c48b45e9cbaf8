package journal

import (
	"os"

	"golang.org/x/sys/unix"
)

// dataFile syncs a file's data, but not its modification time.
type dataFile struct{ *os.File }

func (f dataFile) Sync() error { return os.NewSyscallError("fdatasync", unix.Fdatasync(int(f.Fd()))) }

// bypassCache switches f to direct I/O if the kernel states a small alignment for it, as Linux does from 6.1 on for ext4 and XFS.
func bypassCache(f *os.File) (align int, direct bool) {
	var st unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st) != nil {
		return 0, false
	}
	if align, direct = directAlignment(&st); !direct {
		return 0, false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
	return align, err == nil
}

// directAlignment returns the alignment of direct I/O, and whether that writes no more than the kernel's cache would.
// ZFS states its record size, which would pad each frame to 128 KiB.
func directAlignment(st *unix.Statx_t) (align int, worthwhile bool) {
	align = int(max(st.Dio_offset_align, st.Dio_mem_align))
	return align, st.Mask&unix.STATX_DIOALIGN != 0 && st.Dio_offset_align != 0 && align <= pageSize
}
