/**
 * An LD_PRELOAD library that records and stalls the system calls that modify a member's data directory.
 *
 * HUNG_DISK_FOLDER is a directory that the test controls. While it contains a file "hang-PID", these calls block in
 * that process. Once the process listens, each such call on its main thread is appended to the file "main-thread".
 * If HUNG_DISK_CALL is set, only the call with that name is affected.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int is_listening;

static void before_path(const char *call, const char *path) {
  const char *dir = getenv("HUNG_DISK_FOLDER");
  if (dir == NULL || strstr(path, "/member") == NULL) return;
  const char *only = getenv("HUNG_DISK_CALL");
  if (only != NULL && strcmp(only, call) != 0) return;
  int saved = errno;
  char name[PATH_MAX];
  if (gettid() == getpid() && is_listening) {
    snprintf(name, sizeof name, "%s/main-thread", dir);
    int report = open(name, O_WRONLY | O_APPEND | O_CREAT, 0600);
    dprintf(report, "%s %s\n", call, path);
    close(report);
  }
  snprintf(name, sizeof name, "%s/hang-%d", dir, getpid());
  while (access(name, F_OK) == 0) usleep(10000);
  errno = saved;
}

static void before_fd(const char *call, int fd) {
  int saved = errno;
  char link[64];
  char path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  errno = saved;
  if (length < 0) return;
  path[length] = 0;
  before_path(call, path);
}

#define ON_FD(type, name, parameters, arguments) \
  type name parameters { before_fd(#name, fd); return NEXT(name) arguments; }
#define ON_PATH(name, parameters, arguments) \
  int name parameters { before_path(#name, path); return NEXT(name) arguments; }

ON_FD(ssize_t, write, (int fd, const void *data, size_t size), (fd, data, size))
ON_FD(ssize_t, writev, (int fd, const struct iovec *parts, int count), (fd, parts, count))
ON_FD(ssize_t, pwrite, (int fd, const void *data, size_t size, off_t at), (fd, data, size, at))
ON_FD(ssize_t, pwrite64, (int fd, const void *data, size_t size, off64_t at), (fd, data, size, at))
ON_FD(int, fsync, (int fd), (fd))
ON_FD(int, fdatasync, (int fd), (fd))
ON_FD(int, ftruncate, (int fd, off_t size), (fd, size))
ON_FD(int, ftruncate64, (int fd, off64_t size), (fd, size))
ON_PATH(rename, (const char *path, const char *to), (path, to))
ON_PATH(mkdir, (const char *path, mode_t mode), (path, mode))
ON_PATH(unlink, (const char *path), (path))
ON_PATH(rmdir, (const char *path), (path))

int listen(int fd, int backlog) {
  is_listening = 1;
  return NEXT(listen)(fd, backlog);
}
