#include "runtime/real/socket_file.h"

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { GREETING_TIMEOUT_MS = 1000 };

// Whether a server listens on the socket file. Waits for its greeting before hanging up, since a
// server with nng 1.5 stops accepting if a peer leaves before the greeting.
static bool has_live_listener(const struct sockaddr_un *address) {
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return true;
    bool is_connected = connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0;
    bool is_refused = !is_connected && errno == ECONNREFUSED;
    if (is_connected) poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, GREETING_TIMEOUT_MS);
    close(fd);
    return !is_refused;
}

static rt_err stale_socket_file_remove(const struct sockaddr_un *address, struct rt_why *why) {
    struct stat status;
    if (lstat(address->sun_path, &status) != 0) return RT_OK;
    if (!S_ISSOCK(status.st_mode))
        return rt_why_set(why, RT_EEXIST, "a file of that name exists and is not a socket");
    if (has_live_listener(address))
        return rt_why_set(why, RT_EADDRINUSE, "address in use by another socket");
    unlink(address->sun_path);
    return RT_OK;
}

rt_err real_socket_file_listen(const char *path, int *fd, struct rt_why *why) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const size_t capacity = sizeof(address.sun_path);
    if ((size_t)snprintf(address.sun_path, capacity, "%s", path) >= capacity)
        return rt_why_set(why, RT_EADDRESS, "the path is longer than %zu bytes", capacity - 1);
    rt_err err = stale_socket_file_remove(&address, why);
    if (err) return err;
    *fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd < 0) return rt_err_from_errno(errno);
    if (!bind(*fd, (struct sockaddr *)&address, sizeof(address)) && !listen(*fd, SOMAXCONN))
        return RT_OK;
    err = rt_err_from_errno(errno);
    close(*fd);
    return err == RT_ENOTFOUND ? rt_why_set(why, err, "its directory does not exist") : err;
}
