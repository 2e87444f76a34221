/* A disk that fails when it is told to: stands before libc in a server (LD_PRELOAD). The file that FAILING_DISK names holds lines
 * `write 5`, `sync 5`, `open 24`, `rename 5`: what fails from now on, and with which errno; `sync 5 1.incr`: only for files with that
 * in their path. Without the file nothing fails. Only the log's files and snapshots are concerned, so that the server's own log goes on.
 * With errno -1 the call hangs until the line is gone, and says so on standard error. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

/* By system calls alone: what is wrapped must not be called from here. */
static int read_failure(const char *operation, const char *at) {
    char text[256];
    const char *path = getenv("FAILING_DISK");
    if (!path) return 0;
    int fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0) return 0;
    ssize_t length = syscall(SYS_read, fd, text, sizeof text - 1);
    syscall(SYS_close, fd);
    if (length <= 0) return 0;
    text[length] = 0;
    char *found = strstr(text, operation);
    if (!found) return 0;
    char *rest;
    int failure = strtol(found + strlen(operation), &rest, 10);
    rest[strcspn(rest, "\n")] = 0;
    return *rest != ' ' || strstr(at, rest + 1) ? failure : 0;
}

static int failure_of(const char *operation, const char *at) {
    static const char hangs[] = "the disk hangs\n";
    int failure = read_failure(operation, at);
    if (failure < 0) syscall(SYS_write, 2, hangs, sizeof hangs - 1);
    for (; failure < 0; failure = read_failure(operation, at)) usleep(2000);
    return failure;
}

static int is_data(const char *path) { return strstr(path, "appendonlydir") || strstr(path, ".rdb"); }

static int fails(const char *operation, int fd) {
    char link[64], path[4096];
    int kept = errno;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = syscall(SYS_readlink, link, path, sizeof path - 1);
    path[length > 0 ? length : 0] = 0;
    int failure = is_data(path) ? failure_of(operation, path) : 0;
    errno = failure ? failure : kept;
    return failure;
}

static int fails_at(const char *operation, const char *path) {
    int kept = errno, failure = is_data(path) ? failure_of(operation, path) : 0;
    errno = failure ? failure : kept;
    return failure;
}

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

ssize_t write(int fd, const void *bytes, size_t count) { return fails("write ", fd) ? -1 : NEXT(write)(fd, bytes, count); }
ssize_t writev(int fd, const struct iovec *pieces, int count) { return fails("write ", fd) ? -1 : NEXT(writev)(fd, pieces, count); }
ssize_t pwrite(int fd, const void *bytes, size_t count, off_t at) { return fails("write ", fd) ? -1 : NEXT(pwrite)(fd, bytes, count, at); }
/* `overcount 1`: reports more bytes than it was given, which makes its caller panic. */
ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
    if (fails("overcount ", fd)) return count + 1;
    return fails("write ", fd) ? -1 : NEXT(pwrite64)(fd, bytes, count, at);
}
/* `sector 3 tables/7`: the file's third 4 KiB are lost. A read ends before them, or gets EIO. Returns how much it may take, or -1. */
static ssize_t readable(int fd, size_t count, off64_t at) {
    int kept = errno;
    off64_t end = (off64_t)fails("sector ", fd) * 4096, start = end - 4096;
    errno = kept;
    if (at < 0 || at >= end || at + (off64_t)count <= start) return count;
    if (at < start) return start - at;
    errno = EIO;
    return -1;
}
ssize_t pread64(int fd, void *bytes, size_t count, off64_t at) {
    ssize_t length = readable(fd, count, at);
    return length < 0 || fails("read ", fd) ? -1 : NEXT(pread64)(fd, bytes, length, at);
}
ssize_t read(int fd, void *bytes, size_t count) {
    int kept = errno;
    off64_t at = lseek64(fd, 0, SEEK_CUR);
    errno = kept;
    ssize_t length = at < 0 ? (ssize_t)count : readable(fd, count, at);
    return length < 0 ? -1 : syscall(SYS_read, fd, bytes, length);
}
/* `folder 22`: fsync alone, which the server uses for folders. */
int fsync(int fd) { return fails("sync ", fd) || fails("folder ", fd) ? -1 : NEXT(fsync)(fd); }
int fdatasync(int fd) { return fails("sync ", fd) ? -1 : NEXT(fdatasync)(fd); }
int rename(const char *from, const char *to) { return fails_at("rename ", to) ? -1 : NEXT(rename)(from, to); }
int unlink(const char *path) { return fails_at("unlink ", path) ? -1 : NEXT(unlink)(path); }

static int is_refused(const char *operation) {
    int kept = errno, failure = read_failure(operation, "");
    errno = failure ? failure : kept;
    return failure;
}

/* `accept -1`: the thread that accepts clients hangs at the next one. */
int accept4(int fd, struct sockaddr *restrict address, socklen_t *restrict length, int flags) {
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    if (!strncmp(thread, "listen", 6)) failure_of("accept ", "");
    return syscall(SYS_accept4, fd, address, length, flags);
}

/* `lock 37`: a file system without locks. `ipv6 97`: a kernel without IPv6. */
int flock(int fd, int how) { return is_refused("lock ") ? -1 : NEXT(flock)(fd, how); }
int socket(int family, int type, int protocol) { return family == AF_INET6 && is_refused("ipv6 ") ? -1 : NEXT(socket)(family, type, protocol); }

/* `lookup -1`: a name server that does not answer. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    return failure_of("lookup ", "") ? EAI_AGAIN : NEXT(getaddrinfo)(name, service, hints, found);
}

/* The file that MOUNT_TABLE names replaces the kernel's list of mounts. */
static const char *redirected(const char *path) {
    const char *table = getenv("MOUNT_TABLE");
    return table && !strcmp(path, "/proc/self/mounts") ? table : path;
}

/* Opening to read goes on: a disk without descriptors or rights to write. */
#define OPEN(name, before, pass)                                                                      \
    int name before {                                                                                 \
        mode_t mode = 0;                                                                              \
        if (flags & O_CREAT) { va_list rest; va_start(rest, flags); mode = va_arg(rest, int); va_end(rest); } \
        if ((flags & O_ACCMODE) != O_RDONLY && fails_at("open ", path)) return -1;                    \
        return NEXT(name) pass;                                                                       \
    }
OPEN(open, (const char *path, int flags, ...), (redirected(path), flags, mode))
OPEN(open64, (const char *path, int flags, ...), (redirected(path), flags, mode))
OPEN(openat, (int folder, const char *path, int flags, ...), (folder, path, flags, mode))
OPEN(openat64, (int folder, const char *path, int flags, ...), (folder, path, flags, mode))
