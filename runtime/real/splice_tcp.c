// The system calls of a splice. stream_tcp.c decides when they are used.
#include <fcntl.h>
#include <unistd.h>

#include "runtime/real/machine.h"
#include "runtime/real/stream_tcp.h"
#include "runtime/splice.h"
#include "runtime/stream_private.h"

// A pipe has a slot for each page of its size, and each piece of a packet takes one.
enum { PIPE_BYTES = 1 << 20, MOVE_MAX = 512 << 10 };

void rt_splice_pipe_fini(struct rt_splice_pipe *pipe) {
    if (!pipe->is_open) return;
    close(pipe->fds[0]);
    close(pipe->fds[1]);
    pipe->is_open = false;
}

// A pipe that may not grow works with its default size.
static bool pipe_open(struct rt_splice_pipe *pipe) {
    if (pipe->is_open) return true;
    pipe->is_open = pipe2(pipe->fds, O_NONBLOCK | O_CLOEXEC) == 0;
    if (pipe->is_open) fcntl(pipe->fds[1], F_SETPIPE_SZ, PIPE_BYTES);
    return pipe->is_open;
}

bool real_splice_is_possible(const struct rt_splice *route, const struct rt_conn *from) {
    return rt_conn_is_open(from) && !from->paused && from->in.start == from->in.end &&
           rt_conn_is_open(route->to) && rt_output_is_idle(route->to) &&
           !rt_budget_is_scarce(from->options.budget) && pipe_open(route->pipe);
}

// Moves the rest from the pipe to the destination's queue. Bytes that stayed in the pipe would
// reach the next connection that uses it.
static void pipe_drain_to_send_queue(const struct rt_splice *route, size_t size) {
    struct rt_conn *to = route->to;
    while (size) {
        size_t part = size < RT_SLAB_256K ? size : RT_SLAB_256K;
        struct rt_slab *slab = rt_slab_get(rt_loop_slabs(to->loop), part, to->options.budget);
        ssize_t got = read(route->pipe->fds[0], slab->data, part);
        if (got > 0) rt_conn_pass_slice(to, (struct rt_slice){slab, slab->data, (size_t)got});
        rt_slab_drop(slab);
        if (got <= 0) {
            rt_splice_pipe_fini(route->pipe);
            return rt_conn_close(to, RT_EIO);
        }
        size -= (size_t)got;
    }
}

// An error of the destination socket is ignored here, since it recurs when the queued rest is sent.
ssize_t real_splice_move(const struct rt_splice *route, int from_fd, int to_fd, uint64_t *written) {
    const int *fds = route->pipe->fds;
    ssize_t size = splice(from_fd, NULL, fds[1], NULL, MOVE_MAX, SPLICE_F_NONBLOCK);
    if (size <= 0) return size;
    ssize_t sent = splice(fds[0], NULL, to_fd, NULL, (size_t)size, SPLICE_F_NONBLOCK);
    if (sent < 0) sent = 0;
    *written += (uint64_t)sent;
    pipe_drain_to_send_queue(route, (size_t)(size - sent));
    return size;
}
