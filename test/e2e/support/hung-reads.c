/**
 * An LD_PRELOAD library that makes a member's store look cold, and hangs the reads with which libuv's threads load it.
 *
 * It acts while the file HUNG_READS exists, to which each hanging read appends one byte.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int is_active(void) { return access(getenv("HUNG_READS"), F_OK) == 0; }

/** A member concludes from the blocks that it has read that its store is not in the page cache. */
int getrusage(__rusage_who_t who, struct rusage *usage) {
  static long blocks;
  int result = NEXT(getrusage)(who, usage);
  if (is_active()) blocks += 1000;
  usage->ru_inblock += blocks;
  return result;
}

ssize_t pread64(int fd, void *data, size_t size, off64_t at) {
  char thread[16] = "", link[64], path[PATH_MAX] = "";
  prctl(PR_GET_NAME, thread);
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (strcmp(thread, "libuv-worker") == 0 && readlink(link, path, sizeof path - 1) > 0 && strstr(path, "data.mdb")) {
    int report = open(getenv("HUNG_READS"), O_WRONLY | O_APPEND);
    if (report >= 0) {
      dprintf(report, ".");
      close(report);
    }
    while (is_active()) usleep(10000);
  }
  return NEXT(pread64)(fd, data, size, at);
}
