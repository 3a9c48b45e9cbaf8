// For LD_PRELOAD, so it affects SQLite's files, and not those that Go code writes. While the file that SLOW_DISK names
// exists, every sync takes 1.1 s longer. While the file that FROZEN_DISK names exists, no sync returns.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int is_on(const char *fault) { return access(getenv(fault), F_OK) == 0; }

static void rest(long ms) {
	struct timespec left = {ms / 1000, ms % 1000 * 1000000};
	while (nanosleep(&left, &left) != 0) {
	}
}

static int faulty(long call, int fd) {
	if (is_on("SLOW_DISK")) {
		rest(1100);
	}
	while (is_on("FROZEN_DISK")) {
		rest(50);
	}
	return syscall(call, fd);
}

int fsync(int fd) { return faulty(SYS_fsync, fd); }
int fdatasync(int fd) { return faulty(SYS_fdatasync, fd); }
