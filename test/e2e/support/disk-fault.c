/**
 * An LD_PRELOAD library that makes one write or sync system call of a member fail.
 *
 * FAULT_PATH is a substring of the affected paths, FAULT_CALL is "write" or "sync", and FAULT_ERRNO is the error
 * number. Nothing fails until the file FAULT_TRIGGER exists, and the failing call removes that file. With
 * FAULT_DELAY_MS, the call is delayed instead of failing. A write to a file that was opened with O_DSYNC ends with a
 * sync, so it can also fail after its bytes have reached the file.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

static void *next_of(const char *name) {
  void *function = dlsym(RTLD_NEXT, name);
  if (function == NULL) abort();
  return function;
}
#define NEXT(name) ((__typeof__(&name))next_of(#name))

static int is_targeted(int fd, const char *call) {
  const char *trigger = getenv("FAULT_TRIGGER");
  const char *part = getenv("FAULT_PATH");
  const char *wanted = getenv("FAULT_CALL");
  if (trigger == NULL || part == NULL || wanted == NULL || strcmp(wanted, call) != 0) return 0;
  if (access(trigger, F_OK) != 0) return 0;
  char link[64];
  char path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length < 0) return 0;
  path[length] = 0;
  return strstr(path, part) != NULL && unlink(trigger) == 0;
}

/** Returns whether this call must fail. Otherwise errno is left unchanged. */
static int must_fail(int fd, const char *call) {
  int before = errno;
  if (is_targeted(fd, call)) {
    const char *delay = getenv("FAULT_DELAY_MS");
    if (delay != NULL) {
      usleep(1000 * atoi(delay));
      errno = before;
      return 0;
    }
    errno = atoi(getenv("FAULT_ERRNO"));
    return 1;
  }
  errno = before;
  return 0;
}

static ssize_t after_sync(int fd, ssize_t written) {
  return written >= 0 && (fcntl(fd, F_GETFL) & O_DSYNC) != 0 && must_fail(fd, "sync") ? -1 : written;
}

ssize_t write(int fd, const void *data, size_t size) {
  return must_fail(fd, "write") ? -1 : NEXT(write)(fd, data, size);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) {
  return must_fail(fd, "write") ? -1 : after_sync(fd, NEXT(pwrite)(fd, data, size, offset));
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset) {
  return must_fail(fd, "write") ? -1 : after_sync(fd, NEXT(pwrite64)(fd, data, size, offset));
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
  return must_fail(fd, "write") ? -1 : NEXT(pwritev)(fd, parts, count, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
  return must_fail(fd, "write") ? -1 : NEXT(pwritev64)(fd, parts, count, offset);
}

int fsync(int fd) {
  return must_fail(fd, "sync") ? -1 : NEXT(fsync)(fd);
}

int fdatasync(int fd) {
  return must_fail(fd, "sync") ? -1 : NEXT(fdatasync)(fd);
}
