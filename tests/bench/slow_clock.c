/* Slows the monotonic clock of a process down, by LD_PRELOAD, for tests/bench/instructions.
 *
 * The server takes a longer path after a command or a hold of more than 100 microseconds. Under valgrind many ordinary commands take
 * about that long, so their counts would depend on the speed and the load of the machine. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

enum { SLOWDOWN = 200, BILLION = 1000000000 };

int clock_gettime(clockid_t clock, struct timespec *now) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, now);
    if (result == 0 && clock == CLOCK_MONOTONIC) {
        long long ns = (now->tv_sec * (long long)BILLION + now->tv_nsec) / SLOWDOWN;
        *now = (struct timespec){ns / BILLION, ns % BILLION};
    }
    return result;
}
