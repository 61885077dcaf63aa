/*
 * Preloaded into the shell, this logs each program that it starts, and disturbs one of them. Programs that use
 * execvp(3) are not affected. The environment has the orders:
 *
 *   SWEEP_LEADER   the script's process and process group
 *   SWEEP_NAME     the base name of the program to disturb
 *   SWEEP_COUNT    which of its calls, from 1. Unlike a count of all programs, this does not depend on which side
 *                  of a pipeline starts first
 *   SWEEP_FAULT    fail, cut, full or signal
 *   SWEEP_SIGNAL   the signal's number
 *   SWEEP_DISKS    the tmpfs mounts to fill, each followed by a colon
 *   SWEEP_WHOLE    the base names of scripts that count as one step, each between slashes
 *
 * The shell uses vfork(2), so this code must neither allocate nor change static data.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

/* What a shell reports for a program that it cannot run. No program uses it for "no" or "not found". */
#define FAILURE 126
/* A script that has logged more is in an endless loop. */
#define MAX_LOG_BYTES (256 << 10)

static const char *order(const char *name) {
    const char *value = getenv(name);
    return value ? value : "";
}

/* Appends atomically, and returns the offset of the text's end. */
static off_t append(const char *path, const char *text) {
    int file = open(path, O_WRONLY | O_APPEND);
    if (file < 0 || write(file, text, strlen(text)) < 0)
        abort();
    off_t end = lseek(file, 0, SEEK_CUR);
    close(file);
    return end;
}

static pid_t leader(void) {
    pid_t pid = atoi(order("SWEEP_LEADER"));
    if (pid <= 1)
        abort();
    return pid;
}

static void cut_power(void) {
    kill(-leader(), SIGKILL);
    /* timeout(1) starts a new process group. */
    kill(0, SIGKILL);
}

/* Shrinks each disk to the blocks that are in use. */
static void fill_disks(void) {
    const char *rest = order("SWEEP_DISKS");
    for (const char *end; (end = strchr(rest, ':')); rest = end + 1) {
        char dir[256], options[64];
        struct statvfs disk;
        snprintf(dir, sizeof dir, "%.*s", (int)(end - rest), rest);
        if (statvfs(dir, &disk) != 0)
            abort();
        snprintf(options, sizeof options, "nr_blocks=%lu", (unsigned long)(disk.f_blocks - disk.f_bfree));
        unsigned long flags = MS_REMOUNT | (disk.f_flag & ST_RDONLY ? MS_RDONLY : 0);
        /* A script that has dropped its privileges runs on undisturbed. The other side of a pipeline may just
         * have written a block. */
        if (mount(NULL, dir, NULL, flags, options) != 0 && errno != EPERM && errno != EINVAL)
            abort();
    }
}

/* Returns a number that changes whenever a disk gains or loses a free block. */
static unsigned long disk_usage(void) {
    unsigned long usage = 0;
    const char *rest = order("SWEEP_DISKS");
    for (const char *end; (end = strchr(rest, ':')); rest = end + 1) {
        char dir[256];
        struct statvfs disk;
        snprintf(dir, sizeof dir, "%.*s", (int)(end - rest), rest);
        if (statvfs(dir, &disk) == 0)
            usage = usage * 1000003 + disk.f_bfree;
    }
    return usage;
}

static void disturb(void) {
    const char *fault = order("SWEEP_FAULT");
    if (!strcmp(fault, "fail"))
        _exit(FAILURE);
    else if (!strcmp(fault, "cut"))
        cut_power();
    else if (!strcmp(fault, "full"))
        fill_disks();
    else
        kill(leader(), atoi(order("SWEEP_SIGNAL")));
}

/* All disks are in memory, and the real call would wait for those of the host. */
void sync(void) {}

static int is_preload(const char *variable) {
    return !strncmp(variable, "LD_PRELOAD=", strlen("LD_PRELOAD="));
}

int execve(const char *path, char *const arguments[], char *const environment[]) {
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    size_t count = 0, kept = 0;
    int is_swept = 0;
    for (; environment[count]; count++)
        is_swept |= is_preload(environment[count]);
    /* The shell also tries directories of PATH that lack the program. */
    if (!is_swept || access(path, X_OK) != 0)
        return syscall(SYS_execve, path, arguments, environment);

    char line[400];
    snprintf(line, sizeof line - 1, "%s", name);
    for (size_t at = 1; arguments[at]; at++)
        snprintf(line + strlen(line), sizeof line - 1 - strlen(line), " %s", arguments[at]);
    for (char *newline; (newline = strchr(line, '\n'));)
        *newline = ' ';
    strcat(line, "\n");
    char entry[sizeof line + 20];
    snprintf(entry, sizeof entry, "%lx %s", disk_usage(), line);
    if (append("/sweep/steps", entry) > MAX_LOG_BYTES)
        cut_power();
    if (!strcmp(name, order("SWEEP_NAME")) && append("/sweep/count", ".") == atoi(order("SWEEP_COUNT"))) {
        append("/sweep/disturbed", line);
        disturb();
    }

    snprintf(line, sizeof line, "/%s/", name);
    /* An applet may be chroot, and the new root does not have this library. */
    int is_whole = strstr(order("SWEEP_WHOLE"), line) || strstr(path, "/busybox/");
    char *passed[count + 1];
    for (size_t at = 0; at < count; at++)
        if (!is_whole || !is_preload(environment[at]))
            passed[kept++] = environment[at];
    passed[kept] = NULL;
    return syscall(SYS_execve, path, arguments, passed);
}
