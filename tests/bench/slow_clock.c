/* Slows the monotonic clock of a process down, by LD_PRELOAD, for tests/bench/instructions.
 *
 * The server takes a longer path after a command or a hold of more than 100 microseconds. Under valgrind many ordinary commands take
 * about that long, so their counts would depend on the speed and the load of the machine. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <sys/epoll.h>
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

/* A wait lasts longer too. Otherwise the server would wake many times for each timer, the more often the slower the machine is. */
int epoll_wait(int epoll, struct epoll_event *events, int events_max, int timeout_ms) {
    static int (*real)(int, struct epoll_event *, int, int);
    if (!real) real = dlsym(RTLD_NEXT, "epoll_wait");
    if (timeout_ms > 0) timeout_ms = timeout_ms > INT_MAX / SLOWDOWN ? INT_MAX : timeout_ms * SLOWDOWN;
    return real(epoll, events, events_max, timeout_ms);
}
