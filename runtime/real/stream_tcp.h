// Streams of the real machine: TCP sockets that belong to a loop. A turn of the loop reads, handles
// and answers without another thread.
//
//   stream_tcp.c    a connection: one receive and one send in flight
//   dial_tcp.c      connecting to the addresses of a host, one after the other
//   listener_tcp.c  accepting connections, also when file descriptors run out
#ifndef GEMINGA_RUNTIME_REAL_STREAM_TCP_H
#define GEMINGA_RUNTIME_REAL_STREAM_TCP_H

#include "runtime/real/resolver.h"
#include "runtime/transport.h"

extern const struct rt_transport real_tcp;
// The same transport over Unix sockets, for nng's programs: listens on ipc://PATH, and cannot dial.
extern const struct rt_transport real_ipc;

rt_err real_tcp_err(int code);                    // of an errno; a broken pipe is a reset
int real_tcp_socket(int family, bool keepalive);  // -1 and errno
void real_tcp_peer_name(const union real_address *address, char *name, size_t size);

// SPLICING (splice_tcp.c)

struct rt_splice;
// Whether bytes that are taken from the socket now may go directly to the other socket.
bool real_splice_is_possible(const struct rt_splice *route, const struct rt_conn *from);
// Returns the number of bytes that were taken, like recv(). Adds those that the other socket has
// taken to `written`, and queues the rest.
ssize_t real_splice_move(const struct rt_splice *route, int from_fd, int to_fd, uint64_t *written);

// DIALING

struct real_dial;
// Connects to text ("tcp://host:port") and calls `done` in a later turn: with a connected socket,
// or -1 and the error of the first address. The dial is freed then.
struct real_dial *real_dial_start(struct rt_loop *loop, const char *text, uint64_t timeout_ms,
                                  void (*done)(void *context, int fd, rt_err err), void *context);
void real_dial_cancel(struct real_dial *dial);  // `done` is not called

// LISTENING

rt_err real_tcp_listen(struct rt_listener *listener, const char *address, struct rt_why *why);
void real_tcp_unlisten(struct rt_listener *listener);
void real_tcp_refuse(struct rt_incoming *incoming);
// For rt_conn_accept. Takes a connected Unix socket that does not block.
struct rt_incoming *real_ipc_incoming(struct rt_loop *loop, int fd);

#endif
