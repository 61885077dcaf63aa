// Preloaded into imgbuild, so that its pauses are short. With HURRY_SKIPS set, its clock also jumps ahead by ten times
// each pause, so that it soon gives up on a node that is off.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

static atomic_long skipped_seconds;
static int skips;
static int (*real_gettime)(clockid_t, struct timespec *);
static int (*real_sleep)(clockid_t, int, const struct timespec *, struct timespec *);

__attribute__((constructor)) static void set_up(void) {
    real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    real_sleep = dlsym(RTLD_NEXT, "clock_nanosleep");
    skips = getenv("HURRY_SKIPS") != NULL;
    unsetenv("LD_PRELOAD");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int status = real_gettime(clock, now);
    if (clock == CLOCK_MONOTONIC) now->tv_sec += skipped_seconds;
    return status;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
    static const struct timespec short_pause = {0, 300000000};
    if (flags != 0 || time->tv_sec == 0) return real_sleep(clock, flags, time, left);
    if (skips) skipped_seconds += 10 * time->tv_sec;
    real_sleep(clock, 0, &short_pause, NULL);
    return 0;
}

int nanosleep(const struct timespec *time, struct timespec *left) {
    return clock_nanosleep(CLOCK_MONOTONIC, 0, time, left) == 0 ? 0 : -1;
}
