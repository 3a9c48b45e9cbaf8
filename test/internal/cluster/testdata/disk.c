// For LD_PRELOAD. While the file that SLOW_DISK names exists, every sync in NETSY_DATA_DIR takes 1.1 s longer. While the
// file that FROZEN_DISK names exists, none returns.
//
// Go makes its system calls without libc, so replacing libc's fsync would affect only SQLite. Instead the kernel
// suspends each sync until a thread of this library resumes it: see seccomp_unotify(2), Linux 5.5. That thread doesn't
// survive an exec, so the program must be started without a wrapper.
#define _GNU_SOURCE
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static int listener;

static int is_on(const char *fault) { return access(getenv(fault), F_OK) == 0; }

// A directory that serves as the bucket is not on the faulty disk.
static int in_data_dir(int fd) {
	char link[32], dir[PATH_MAX], path[PATH_MAX] = {0};
	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	return readlink(link, path, sizeof path - 1) > 0 && realpath(getenv("NETSY_DATA_DIR"), dir) && strncmp(path, dir, strlen(dir)) == 0;
}

static void spawn(void *(*run)(void *), void *arg) {
	pthread_t thread;
	if (pthread_create(&thread, NULL, run, arg) != 0) {
		abort();
	}
	pthread_detach(thread);
}

static void resume(uint64_t id) {
	struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
	ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response); // fails if a signal has interrupted the sync, which then starts again
}

static void *delay(void *id) {
	if (is_on("SLOW_DISK")) {
		usleep(1100 * 1000);
	}
	while (is_on("FROZEN_DISK")) {
		usleep(50 * 1000);
	}
	resume((uintptr_t)id);
	return NULL;
}

static void *supervise(void *unused) {
	for (;;) {
		struct seccomp_notif call = {0};
		if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
			continue; // interrupted
		}
		if ((is_on("SLOW_DISK") || is_on("FROZEN_DISK")) && in_data_dir(call.data.args[0])) {
			spawn(delay, (void *)(uintptr_t)call.id);
		} else {
			resume(call.id);
		}
	}
}

__attribute__((constructor)) static void install(void) {
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
	};
	struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
	prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); // lets an unprivileged process install a filter
	listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
	if (listener < 0) {
		perror("disk faults need seccomp's user notifications");
		exit(1);
	}

	sigset_t all, before; // signals belong to Go's threads
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	spawn(supervise, NULL);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}
