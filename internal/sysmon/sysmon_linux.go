//go:build linux && cgo

// Package sysmon makes the Go runtime's monitor thread look less often. Import it for that effect.
//
// The monitor takes processors away from threads that are in a system call or in C. It looks every 20 µs after it has
// taken one, and backs off to 10 ms otherwise. A node syncs hundreds of times a second, so the monitor never backs off:
// its naps took 7 % of three nodes' processor time under writes. The runtime has no setting for that, but the kernel
// lets a thread's timers expire late (PR_SET_TIMERSLACK in prctl(2)).
//
// The price: a sync of less than 4 ms may keep its processor. Goroutines need another one meanwhile, so nothing
// changes on a machine with one.
//
// Other threads must keep their slack: they nap while they hold a processor. Without privileges a thread's slack can be
// set only by itself, or inherited from its creator. So the linker routes the runtime's pthread_create through here. The
// monitor is the first thread that the runtime starts.
package sysmon

/*
#cgo LDFLAGS: -Wl,--wrap=pthread_create

#define _GNU_SOURCE
#include <pthread.h>
#include <sched.h>
#include <sys/prctl.h>

enum { monitor_slack = 2000000 }; // nanoseconds

int __real_pthread_create(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*start)(void *), void *arg) {
	static long usual; // written while there is only one thread
	long own = prctl(PR_GET_TIMERSLACK), inherited = usual;
	if (own <= 0) { // a sandbox refuses the call, or the thread is a real-time one
		return __real_pthread_create(thread, attr, start, arg);
	}
	if (!usual) {
		cpu_set_t cpus;
		usual = own;
		inherited = sched_getaffinity(0, sizeof cpus, &cpus) == 0 && CPU_COUNT(&cpus) == 1 ? own : monitor_slack;
	}
	prctl(PR_SET_TIMERSLACK, inherited); // also for the threads that the monitor starts
	int err = __real_pthread_create(thread, attr, start, arg);
	prctl(PR_SET_TIMERSLACK, own);
	return err;
}
*/
import "C"

// slack is the monitor's, in nanoseconds.
const slack = C.monitor_slack
