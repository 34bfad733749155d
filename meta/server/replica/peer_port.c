// The port for other members: the address that it listens on.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "meta/server/replica/replica_internal.h"

enum { URL_SIZE = 2 * RAFT_ADDRESS_SIZE + 24 };

static const struct meta_member *own_member(const struct meta_replica *replica) {
    for (unsigned i = 0; i < replica->options.member_count && !replica->is_alone; i++)
        if (replica->members[i].id == replica->options.node_id) return &replica->members[i];
    return NULL;
}

static void url_set_scheme_and_host(char url[URL_SIZE], const char *scheme, const char *host) {
    char port[8];
    snprintf(port, sizeof(port), "%s", strrchr(url, ':') + 1);
    bool is_v6 = strchr(host, ':') != NULL;
    snprintf(url, URL_SIZE, "%s://%s%s%s:%s", scheme, is_v6 ? "[" : "", host, is_v6 ? "]" : "",
             port);
}

// A member behind address translation cannot listen on its own address, so it listens on all
// addresses.
rt_err replica_peers_open(struct meta_replica *replica, struct rt_why *why) {
    const struct meta_replica_options *options = &replica->options;
    const struct meta_member *member = own_member(replica);
    const char *scheme = options->peer_tls && !options->peer_accepts_plain ? "tls+tcp" : "tcp";
    char all[URL_SIZE], one[URL_SIZE];
    struct meta_peers_options peers = {.self = options->node_id,
                                       .tls = options->peer_tls,
                                       .accepts_plain = options->peer_accepts_plain,
                                       .dials_plain = options->peer_dials_plain,
                                       .events = &replica->peer_events};
    if (member) {
        if (!meta_peer_url(member->address, scheme, true, all, sizeof(all)))
            return rt_why_set(why, RT_EINVAL, "server.%" PRIu64 "=%s has no peer port", member->id,
                              member->address);
        snprintf(one, sizeof(one), "%s", all);
        if (options->peer_host) url_set_scheme_and_host(one, scheme, options->peer_host);
        peers.listen = one;
    }
    if (options->peer_listen) peers.listen = options->peer_listen;
    rt_err err = meta_peers_open_now(replica->loop, &peers, &replica->peers, why);
    if (err != RT_EADDRESS || peers.listen != one || !options->peer_host) return err;
    rt_log_warn("meta",
                "the address of this server's own server line is not one of this computer: listens "
                "for other servers on all addresses address=%s instead=%s",
                one, all);
    peers.listen = all;
    return meta_peers_open_now(replica->loop, &peers, &replica->peers, why);
}
