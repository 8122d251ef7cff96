/* Preloaded into a peer to slow its disk. The file $SYNC_DELAY_FILE holds two numbers: the milliseconds that a sync takes,
 * and those that every eighth takes. While the first is negative, syncs hang. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay(void) {
    static atomic_uint count;
    int usual, spike;
    do {
        FILE *file = fopen(getenv("SYNC_DELAY_FILE"), "r");
        if (!file) return;
        int found = fscanf(file, "%d %d", &usual, &spike);
        fclose(file);
        if (found != 2) return;
        usleep(1000 * (usual < 0 ? 20 : ++count % 8 ? usual : spike));
    } while (usual < 0);
}

int fsync(int file) {
    delay();
    return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    delay();
    return syscall(SYS_fdatasync, file);
}
