// Lists of roles, for MultiRolesTokenAuthorizationProvider. Pure.
//
// A client has one main role, which names it in logs, limits and transactions. If its token lists
// roles, grants are looked up for those instead. The main role or any listed role may make it a
// superuser.
//
// A list is one text in which a line feed ends each role. It may be empty. NULL stands for no list.
#ifndef GEMINGA_BROKER_TYPES_ROLES_H
#define GEMINGA_BROKER_TYPES_ROLES_H

#include "runtime/arena.h"
#include "runtime/ip.h"

enum { BROKER_ROLE_LIST_SIZE_MAX = 8 << 10 };  // A list has to fit into a header of HTTP.

// Returns the address of "host:port" or of a bare address. For NULL and other texts it is zeroed.
static inline struct rt_ip broker_host_of(const char *peer) {
    struct rt_endpoint endpoint;
    if (!peer) return (struct rt_ip){0};
    bool is_valid = rt_endpoint_parse(rt_bytes_of(peer), &endpoint) ||
                    rt_ip_parse(rt_bytes_of(peer), &endpoint.ip);
    return is_valid ? endpoint.ip : (struct rt_ip){0};
}

static inline bool broker_host_is_known(const struct rt_ip *host) {
    return memcmp(host, &(struct rt_ip){0}, sizeof(*host)) != 0;
}

// What decides a client's rights besides its role. It is passed along wherever the role is.
struct broker_role_lists {
    const char *client;
    const char *proxy;  // This list is that of a proxy which acts for the client.
    // The client's address, zeroed if unknown. Then ACLs that name a host match only if they deny.
    struct rt_ip host;
};

static inline struct broker_role_lists broker_role_lists_copy(struct rt_arena *arena,
                                                              struct broker_role_lists lists) {
    return (struct broker_role_lists){rt_arena_optional_text(arena, lists.client),
                                      rt_arena_optional_text(arena, lists.proxy), lists.host};
}

// Takes the first role of `*list` and advances past it. Returns false if the list is empty or NULL.
static inline bool broker_role_list_next(const char **list, struct rt_bytes *role) {
    const char *end = *list ? strchr(*list, '\n') : NULL;
    if (!end) return false;
    *role = RT_BYTES(*list, (size_t)(end - *list));
    *list = end + 1;
    return true;
}

#endif
