// Preloaded into an agent, it reads the boot id from the file that BOOT_ID_FILE names. That needs no mount, and so no root.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

int open64(const char *path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    int has_mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = has_mode ? va_arg(arguments, mode_t) : 0;
    va_end(arguments);
    const char *stand_in = getenv("BOOT_ID_FILE");
    int is_boot_id = stand_in && strcmp(path, "/proc/sys/kernel/random/boot_id") == 0;
    return openat64(AT_FDCWD, is_boot_id ? stand_in : path, flags, mode);
}
