// The library listens on abstract Unix sockets, which need no directory. Any local process can
// connect to those, so connections of other processes are refused. Each peer has a listener of its
// own, so it does no harm if that stops accepting (relay.h) once the peer is connected.
#include "runtime/real/nng/library.h"

#include <errno.h>
#include <nng/protocol/pipeline0/pull.h>
#include <nng/protocol/pubsub0/pub.h>
#include <nng/protocol/reqrep0/rep.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "runtime/host.h"

const char *rt_version_nng(void) {
    return nng_version();
}

// SOCKETS

// Runs on a thread of the library.
static void on_pipe(nng_pipe pipe, nng_pipe_ev event, void *argument) {
    uint64_t pid = 0;
    (void)event, (void)argument;
    if (nng_pipe_get_uint64(pipe, NNG_OPT_IPC_PEER_PID, &pid) || pid != (uint64_t)getpid())
        nng_pipe_close(pipe);
}

int real_nng_library_open(struct real_nng_library *library, enum rt_nng_protocol protocol) {
    nng_socket *socket = &library->socket;
    int code = protocol == RT_NNG_REP    ? nng_rep0_open_raw(socket)
               : protocol == RT_NNG_PULL ? nng_pull0_open(socket)
                                         : nng_pub0_open(socket);
    return code ? code : nng_pipe_notify(*socket, NNG_PIPE_EV_ADD_PRE, on_pipe, NULL);
}

void real_nng_library_close_blocking(struct real_nng_library *library) {
    if (nng_socket_id(library->socket) > 0) nng_close(library->socket);
}

// CONNECTING

static int abstract_socket_connect(const nng_sockaddr_abstract *name, struct rt_bytes greeting,
                                   int *fd) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (name->sa_len >= sizeof(address.sun_path)) return NNG_EADDRINVAL;
    memcpy(address.sun_path + 1, name->sa_name, name->sa_len);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + name->sa_len);
    *fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd >= 0 && connect(*fd, (struct sockaddr *)&address, size) == 0 &&
        send(*fd, greeting.data, greeting.size, MSG_NOSIGNAL) > 0)
        return 0;
    int code = NNG_ESYSERR + errno;
    if (*fd >= 0) close(*fd);
    return code;
}

// For a URL without a name, the kernel chooses one.
int real_nng_library_connect(const struct real_nng_library *library, size_t message_size_max,
                             struct rt_bytes greeting, nng_listener *listener, int *fd) {
    nng_sockaddr own;
    int code = nng_listener_create(listener, library->socket, "abstract://");
    if (!code) code = nng_listener_set_size(*listener, NNG_OPT_RECVMAXSZ, message_size_max);
    if (!code) code = nng_listener_start(*listener, 0);
    if (!code) code = nng_listener_get_addr(*listener, NNG_OPT_LOCADDR, &own);
    return code ? code : abstract_socket_connect(&own.s_abstract, greeting, fd);
}
