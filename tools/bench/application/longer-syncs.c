/* For LD_PRELOAD: adds 2 to 5 ms to each sync, in Redis and in Node.js alike. The log syncs by writing with O_DSYNC. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define DELAYED(type, name, parameters, arguments, syncs) \
  type name parameters {                                  \
    static type(*next) parameters;                        \
    if (!next) next = dlsym(RTLD_NEXT, #name);            \
    if (syncs) usleep(2000 + 3000 * drand48());           \
    return next arguments;                                \
  }

DELAYED(int, fsync, (int file), (file), 1)
DELAYED(int, fdatasync, (int file), (file), 1)
DELAYED(ssize_t, pwrite64, (int file, const void *bytes, size_t count, off64_t offset), (file, bytes, count, offset),
        fcntl(file, F_GETFL) & O_DSYNC)
