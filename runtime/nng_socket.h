// Sockets of nng's protocols: the listening side of REQ/REP, PUSH/PULL and PUB/SUB. The real
// machine serves them with the library nng, the simulator with its own streams.
//
// A socket is a caller-owned struct that belongs to one loop; all calls and callbacks happen there.
// Its life: rt_nng_open -> on_message ... -> rt_nng_close -> on_closed.
//
// Sending never waits and promises nothing. A reply is dropped if its peer has gone or has 64
// unread replies, and a subscriber that reads too slowly misses messages.
//
// A message is charged at its announced size until it has been delivered, and has 30 s to arrive.
#ifndef GEMINGA_RUNTIME_NNG_SOCKET_H
#define GEMINGA_RUNTIME_NNG_SOCKET_H

#include "runtime/account.h"
#include "runtime/tls.h"

enum { RT_NNG_URLS_MAX = 4, RT_NNG_URL_SIZE = 128, RT_NNG_ROUTE_MAX = 40 };

enum rt_nng_protocol {
    RT_NNG_REP,   // receives the requests of REQ sockets, and replies in any order
    RT_NNG_PULL,  // receives the messages of PUSH sockets
    RT_NNG_PUB    // sends each message to all SUB sockets, which do the filtering
};

// The route back to the sender of a request: the id of the connection, of each nng device in
// between, and of the request. It stays the same if a REQ socket resends the request over the same
// connection.
struct rt_nng_route {
    uint8_t size;
    uint8_t bytes[RT_NNG_ROUTE_MAX];
};

struct rt_nng_socket;

struct rt_nng_events {
    // Both arguments are valid during the call. The route is empty for RT_NNG_PULL.
    void (*on_message)(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                       struct rt_bytes body);
    void (*on_closed)(struct rt_nng_socket *socket);  // the last callback
    // With `needs_login`: gets the first kilobytes of a large message whose peer has not logged in.
    // Returns the account of its credentials, or NULL if it has no valid ones. May be NULL.
    struct rt_account *(*on_head)(struct rt_nng_socket *socket, struct rt_bytes head);
};

struct rt_nng_options {
    enum rt_nng_protocol protocol;
    // Up to RT_NNG_URLS_MAX of ipc://PATH, tcp://HOST:PORT and tls+tcp://HOST:PORT, with commas.
    // Port 0 listens on a free port. The simulator has no ipc://.
    const char *urls;
    size_t message_size_max;   // a peer that announces a larger message is disconnected
    unsigned peers_max;        // further peers are disconnected
    const struct rt_tls *tls;  // for tls+tcp; borrowed until on_closed
    // If set, a peer awaits a login (login/login_budget.h) until rt_nng_sender_logged_in. Meanwhile
    // it has one message in flight, and at `peers_max` a newer peer may displace it.
    bool needs_login;
    struct rt_account *account;  // of the peers otherwise; borrowed until on_closed; may be NULL
};

struct rt_nng_socket {
    struct rt_loop *loop;
    const struct rt_nng_events *events;
    struct rt_nng_options options;                // without the URLs
    char urls[RT_NNG_URLS_MAX][RT_NNG_URL_SIZE];  // with the ports that were chosen
    unsigned url_count;
    bool is_paused, is_closing;
    uint32_t sender;                    // of the message that is being delivered
    bool is_holding;                    // that message was held
    struct rt_account *sender_account;  // NULL: that message has not logged its peer in
    void *state;                        // of the backend
};

// Checks the form of a list of URLs, without opening anything.
rt_err rt_nng_urls_check(const char *urls, struct rt_why *why);

// Listens when it returns; blocks for a moment. The socket file of a process that has died is
// replaced, any other file is not. After an error the socket is closed, and no callback runs.
rt_err rt_nng_open(struct rt_nng_socket *socket, struct rt_loop *loop,
                   const struct rt_nng_options *options, const struct rt_nng_events *events,
                   struct rt_why *why);
void rt_nng_close(struct rt_nng_socket *socket);  // no on_message follows; idempotent

// Pauses the socket: no on_message follows. All peers notice through flow control.
void rt_nng_pause(struct rt_nng_socket *socket);

// For on_message: the message has valid credentials. From now on the messages of its connection and
// their replies are charged to `account`, which is borrowed until the turn ends.
void rt_nng_sender_logged_in(struct rt_nng_socket *socket, struct rt_account *account);

// For on_message of RT_NNG_PULL: puts the message back and stops reading its connection. The other
// connections go on. Returns the number with which to release it: then the message comes again,
// and after it the later ones of that connection, even if the peer has closed it in the meantime.
uint32_t rt_nng_hold(struct rt_nng_socket *socket);
void rt_nng_release(struct rt_nng_socket *socket, uint32_t sender);

// Each sends one message, which consists of `head` and `payload`. Both are copied.
void rt_nng_reply(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                  struct rt_bytes head, struct rt_bytes payload);
void rt_nng_broadcast(struct rt_nng_socket *socket, struct rt_bytes head, struct rt_bytes payload);

// Whether the connection that a request came over is still open.
bool rt_nng_can_reply(struct rt_nng_socket *socket, const struct rt_nng_route *route);
unsigned rt_nng_peer_count(struct rt_nng_socket *socket);

#endif
