// Looks up the addresses of host names on threads of its own, since getaddrinfo() may block for
// many seconds. Private to runtime/real/.
#ifndef GEMINGA_RUNTIME_REAL_RESOLVER_H
#define GEMINGA_RUNTIME_REAL_RESOLVER_H

#include <netinet/in.h>

#include "runtime/loop.h"

enum { REAL_ADDRESSES_MAX = 16 };

struct real_addresses {
    unsigned count;
    // In the order in which to try them.
    union real_address {
        struct sockaddr any;
        struct sockaddr_in in;
        struct sockaddr_in6 in6;
    } at[REAL_ADDRESSES_MAX];
};

socklen_t real_address_size(const union real_address *address);

bool real_is_localhost(const char *host);  // or a name below it
// Finds addresses without a name server: for an IP address, and for localhost and the names below
// it (RFC 6761, 6.3). Returns false for other names.
bool real_resolve_at_once(const char *host, uint16_t port, struct real_addresses *addresses);
// Blocks. Fails with RT_ENOTFOUND if the name has no address or no name server answers.
rt_err real_resolve_now(const char *host, uint16_t port, struct real_addresses *addresses);

// Starts a lookup. `task` runs on `loop` when it has ended, and calls real_lookup_end.
struct real_lookup;
struct real_lookup *real_lookup_start(const char *host, uint16_t port, struct rt_loop *loop,
                                      struct rt_task *task);
// Frees the lookup. Returns its error, RT_ENOTFOUND for an unknown name.
rt_err real_lookup_end(struct real_lookup *lookup, struct real_addresses *addresses);
// Returns false if the task was posted already and will run. Otherwise it never runs, and the
// lookup is freed.
bool real_lookup_cancel(struct real_lookup *lookup);

// The backend's part of rt_resolve.
struct rt_resolution;
void real_resolve_host(struct rt_resolution *resolution, struct rt_loop *loop, const char *host);

#endif
