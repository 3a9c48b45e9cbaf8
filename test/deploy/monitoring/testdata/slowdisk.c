// For LD_PRELOAD: every sync takes 1.1 s longer while the file that SLOW_DISK names exists.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int slowly(long call, int fd) {
	struct timespec left = {1, 100000000};
	if (access(getenv("SLOW_DISK"), F_OK) == 0) {
		while (nanosleep(&left, &left) != 0) {
		}
	}
	return syscall(call, fd);
}

int fsync(int fd) { return slowly(SYS_fsync, fd); }
int fdatasync(int fd) { return slowly(SYS_fdatasync, fd); }
