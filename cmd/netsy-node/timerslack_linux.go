package main

// While a node works, Go's monitor thread sleeps for 20 µs at a time, and each of its wake-ups costs a context switch.
// With a slack of a millisecond the kernel wakes it, and other timers, together and far less often. No timeout in Netsy is
// so short that a millisecond matters, and threads that wait for the network or the disk still wake at once.
// The price is on a machine with one processor: the monitor takes it from a thread that waits for the disk, up to
// a millisecond later.
//
// A thread inherits the slack of its creator, and the monitor starts before any Go code. So a constructor in C sets it.
// That is done in the program, and not in a package that others may import, because it changes the whole process.

/*
#include <sys/prctl.h>

__attribute__((constructor)) static void setTimerSlack(void) { prctl(PR_SET_TIMERSLACK, 1000000UL, 0UL, 0UL, 0UL); }
*/
import "C"
