/* For LD_PRELOAD: each sync takes 2.5 seconds while the working folder has the file `slow-syncs`. */
#include <sys/syscall.h>
#include <unistd.h>

static int sync_slowly(long call, int file) {
    if (access("slow-syncs", F_OK) == 0) usleep(2500000);
    return syscall(call, file);
}

int fsync(int file) { return sync_slowly(SYS_fsync, file); }

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }
