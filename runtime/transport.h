// Transports: the interface between stream.c and the code that moves bytes. Private to runtime/;
// other code uses stream.h.
//
// stream.c does framing, queues, limits and timeouts. A transport only moves bytes, with at most
// one receive and one send in flight per connection. The transports are real/stream_tcp.c
// (tcp), tls_stream.c (tls+tcp and rt_conn_start_tls, on top of another
// transport), stream_inproc.c (within one machine, by reference) and sim/net.c. All reports run on
// conn->loop in a turn, and never inside the call that caused them, except for rt_conn_sent.
#ifndef GEMINGA_RUNTIME_TRANSPORT_H
#define GEMINGA_RUNTIME_TRANSPORT_H

#include "runtime/stream.h"

struct rt_transport {
    const char *scheme;
    // Reports rt_conn_opened or rt_conn_detached.
    void (*dial)(struct rt_conn *conn, const char *address);
    // Attaches an incoming connection. Reports rt_conn_opened or rt_conn_detached.
    void (*accept)(struct rt_conn *conn, struct rt_incoming *incoming);
    void (*refuse)(struct rt_incoming *incoming);
    // Starts one receive into `memory`, which rt_conn_received reports. Transports that pass
    // references ignore `memory` and report with rt_conn_received_slices.
    void (*receive)(struct rt_conn *conn, uint8_t *memory, size_t capacity);
    // Starts a receive without memory, which reports rt_conn_readable when input has arrived, or
    // an error to rt_conn_received. Returns false instead if input may be there already. NULL if
    // not supported.
    bool (*await_input)(struct rt_conn *conn);
    // Cancels a receive that has waited for long, so that its memory can be used elsewhere. The
    // receive still reports: either data that arrived in the meantime, or RT_ECANCELED. NULL if not
    // supported.
    void (*unreceive)(struct rt_conn *conn);
    // Starts one send of a prefix of the pieces. rt_conn_sent reports the number of bytes, possibly
    // before this returns; 0 with RT_OK: send again, since the peer takes data now. The array is
    // borrowed for the call, the memory that the pieces refer to until the report.
    void (*send)(struct rt_conn *conn, const struct rt_slice *pieces, unsigned count);
    // Cancels operations in flight (they still report), signals the end to the peer, then reports
    // rt_conn_detached. After that the transport never accesses conn again.
    void (*close)(struct rt_conn *conn);

    // When the peer last took bytes that waited for it in the transport's own buffers; 0: never.
    // NULL: the transport buffers little, and reports all progress with rt_conn_sent.
    uint64_t (*read_ns)(struct rt_conn *conn);

    // Returns the open connection that carries this one, or NULL. NULL if there never is one.
    struct rt_conn *(*under)(struct rt_conn *conn);

    // From now on reports to `to`, also for operations in flight. NULL if not supported.
    void (*move)(struct rt_conn *from, struct rt_conn *to);

    rt_err (*listen)(struct rt_listener *listener, const char *address, struct rt_why *why);
    // Reports rt_listener_detached.
    void (*unlisten)(struct rt_listener *listener);
    unsigned send_pieces_max;  // 1 .. RT_SEND_PIECES_MAX; 0: 8
    // A receive may be delayed until the replies of a turn have been sent (stream_input.c), because
    // the transport loses no event in the meantime.
    bool receive_may_wait;
    bool by_reference;  // reports receives with rt_conn_received_slices
};

enum { RT_SEND_PIECES_MAX = 64 };

struct rt_incoming {
    const struct rt_transport *transport;
    struct rt_listener *listener;
    struct rt_task task;  // takes the connection to the loop that accepts it
    struct rt_loop *loop;
    void *transport_state;
    struct rt_conn *first_conn;  // has accepted it, and passes it on to a connection below
    bool taken;                  // accepted or refused
    bool is_local;               // the peer is on this computer
    char peer[64];
};

// Reports from a transport to stream.c.
void rt_conn_opened(struct rt_conn *conn);
void rt_conn_readable(struct rt_conn *conn);  // calls `receive` before it returns
// Size 0 with RT_OK: the peer has finished cleanly, but may still read our output.
void rt_conn_received(struct rt_conn *conn, size_t size, rt_err err);
void rt_conn_received_slices(struct rt_conn *conn, struct rt_slice *slices, unsigned count,
                             rt_err err);  // takes the references; none with RT_OK: clean end
void rt_conn_sent(struct rt_conn *conn, size_t size, rt_err err);
void rt_conn_detached(struct rt_conn *conn, rt_err err);
void rt_listener_incoming(struct rt_listener *listener, struct rt_incoming *incoming);
// One accept failed; the listener continues.
void rt_listener_failed(struct rt_listener *listener, rt_err err);
void rt_listener_detached(struct rt_listener *listener);

const struct rt_transport *rt_transport_inproc(void);
const struct rt_transport *rt_transport_tls(void);  // on top of the machine's tcp
// Finds a transport by its scheme. Returns NULL if the machine has none with that name.
const struct rt_transport *rt_transport_of(struct rt_machine *machine, struct rt_bytes scheme);

#endif
