package disklog

import (
	"math"

	"golang.org/x/sys/unix"
)

// maxReserve is the most disk space that is reserved for deletes and compaction. It fits the largest deletion, which is
// written to the WAL and then to the database file.
const maxReserve = 64 << 20

// disk describes the file system of the data directory, in bytes. The zero value means unknown.
type disk struct{ size, free int64 }

func diskOf(dir string) disk {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return disk{} // the next write will report a failing disk
	}
	return disk{size: int64(st.Blocks) * int64(st.Bsize), free: int64(st.Bavail) * int64(st.Bsize)}
}

// DiskSpace returns the size of the data directory's file system, and how much of it is free. Both are 0 if unknown.
func (l *Log) DiskSpace() (size, free int64) {
	d := diskOf(l.db.dir)
	return d.size, d.free
}

// tight reports whether the disk is nearly full, in which case the log reclaims dead values and free pages eagerly.
// It returns true well before free space falls to the reserve, because a sweep takes time.
func (f fileSize) tight() bool {
	return f.disk.size > 0 && f.disk.free < max(2*maxReserve, f.total/4)
}

// shortOf reports whether storing the given bytes would use up the reserve that deletes and compaction need. A history
// smaller than minFree gets no reserve, because removing all of it would not make the disk usable again.
func (f fileSize) shortOf(bytes int64) bool {
	if f.disk.size == 0 || f.inUse < minFree {
		return false
	}
	return f.room() < 2*bytes // the data is written twice, to the WAL and to the database file
}

func (f fileSize) room() int64 {
	reserve := min(max(f.inUse/4, minFree), maxReserve)
	return f.disk.free + (f.total - f.inUse) - reserve
}

// Room returns by how many bytes the history can grow before the disk is nearly full, or math.MaxInt64 if that is unknown.
func (l *Log) Room() int64 {
	if size := l.db.size.Load(); size.disk.size > 0 {
		return size.room()
	}
	return math.MaxInt64
}

// ShortOfRoom reports whether storing the given bytes would leave the disk too full for deletes and compaction. If so,
// byHistory reports whether the log itself occupies most of the disk.
func (l *Log) ShortOfRoom(bytes int64) (short, byHistory bool) {
	size := *l.db.size.Load()
	if !size.shortOf(bytes) {
		return false, false
	}
	size.disk = diskOf(l.db.dir) // space may have been freed since the last write measured it
	return size.shortOf(bytes), size.total >= size.disk.size/2
}
