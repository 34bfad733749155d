// Passes the bytes of one peer to the library nng, and messages to that peer. Private to
// runtime/real/.
//
// The library never sees a peer's own socket, because nng 1.5 cannot cope with a peer that hangs
// up. It reports a broken pipe in the handshake as NNG_ECLOSED, which makes its listener stop
// accepting for good. It also discards what an ipc:// peer has sent just before closing. So the
// relay only ever half-closes the library's side, after the last byte. It does so on an abort, too:
// a close between two reads of a message hangs the library, like one between two writes (outbox.h).
//
// The library allocates a message as soon as it has the header. So the relay charges the announced
// size first, and holds the header back while there is no room.
//
// Life cycle: real_nng_relay_accept -> on_greeting -> real_nng_relay_join -> on_ended. on_ended may
// come at any earlier point.
#ifndef GEMINGA_RUNTIME_REAL_NNG_RELAY_H
#define GEMINGA_RUNTIME_REAL_NNG_RELAY_H

#include "runtime/nng_socket.h"
#include "runtime/real/nng/outbox.h"

enum { REAL_NNG_GREETING_SIZE = 8 };

struct real_nng_relay;

struct real_nng_relay_events {
    // The peer has finished the handshake of TLS, if any, and has sent `greeting`.
    void (*on_greeting)(struct real_nng_relay *relay);
    // Called with the beginning of a large message from a peer that has not logged in. The peer may
    // be logged in here.
    void (*on_head)(struct real_nng_relay *relay, struct rt_bytes head);
    void (*on_ended)(struct real_nng_relay *relay);  // the last callback
};

struct real_nng_relay {
    uint8_t greeting[REAL_NNG_GREETING_SIZE];

    // The fields below are private.
    const struct real_nng_relay_events *events;
    size_t message_size_max;
    bool is_logged_in;
    struct rt_account *account;  // held
    size_t undelivered_bytes;    // of the messages whose headers were passed on
    struct rt_charge charge;     // for them and for the outbox, unless the peer awaits a login
    bool keeps_header;           // of the present message; the peer is not read
    bool awaits_head;            // for on_head, before the header is offered
    struct rt_buf head;          // the part of the body that is kept with the header
    struct rt_account_wait room;
    uint64_t message_since_ns;
    struct rt_timer message_timer;
    struct real_nng_side {
        struct rt_conn conn;
        struct real_nng_relay *relay;
        size_t header_size;
        uint64_t body_rest;  // bytes of the present message that were not passed on yet
        bool has_greeted;
        bool is_alive;  // the connection's on_closed is still to come
    } peer, library;
    struct real_nng_outbox outbox;
    int library_fd;
    struct rt_timer end_timer;
};

// Accepts a peer, which then awaits a login.
void real_nng_relay_accept(struct real_nng_relay *relay, struct rt_incoming *incoming,
                           const struct rt_nng_options *options,
                           const struct real_nng_relay_events *events);
void real_nng_relay_log_in(struct real_nng_relay *relay, struct rt_account *account);
// Reports that a message that the peer has announced with this size has left the library.
void real_nng_relay_delivered(struct real_nng_relay *relay, size_t size);
void real_nng_relay_fini(struct real_nng_relay *relay);  // after its last on_ended
// Takes over `fd`, a socket that is connected to the library and over which the greeting was sent.
// Called after on_ended, it restarts the relay until the library has hung up.
void real_nng_relay_join(struct real_nng_relay *relay, int fd);
// Does nothing if the peer has gone.
void real_nng_relay_send(struct real_nng_relay *relay, struct real_nng_message *message,
                         struct real_nng_outbox_limits limits);
bool real_nng_relay_has_peer(const struct real_nng_relay *relay);
// Hangs up on the peer. on_ended follows when the library has read the rest. Idempotent.
void real_nng_relay_abort(struct real_nng_relay *relay);
bool real_nng_relay_has_ended(const struct real_nng_relay *relay);

#endif
