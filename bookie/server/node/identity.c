// The id of the bookie in ledger metadata: bookieId, or HOST:PORT in the form that BookKeeper uses.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/node_internal.h"
#include "runtime/address.h"
#include "runtime/log.h"

enum { ID_SIZE = 512 };

rt_err bookie_node_identify(struct bookie_node *node, struct rt_why *why) {
    const struct bookie_values *values = &node->options.config->values;
    bool is_advertised = values->advertised_address[0];
    const char *host = is_advertised ? values->advertised_address : node->options.host;
    char id[ID_SIZE];
    node->host = rt_strdup(host);
    if (!is_advertised && !values->allow_loopback && rt_host_is_loopback(host))
        return rt_why_set(why, RT_EADDRESS,
                          "other computers cannot reach '%s': set advertisedAddress, or "
                          "listeningInterface to the name of the network interface (eth0). If only "
                          "this computer uses the bookie, set allowLoopback=true",
                          host);
    if (!values->bookie_id[0] && values->port == 0)
        return rt_why_set(
            why, RT_EINVAL,
            "bookiePort=0 needs a bookieId, because ledgers refer to a bookie by its id");
    snprintf(id, sizeof(id), "%.400s:%d", host, (int)values->port);
    node->id = rt_strdup(values->bookie_id[0] ? values->bookie_id : id);
    if (proto_bookie_id_is_valid(rt_bytes_of(node->id))) return RT_OK;
    return rt_why_set(
        why, RT_EINVAL,
        "'%.200s' is not a valid bookieId: allowed are letters, digits, . - _ and :", node->id);
}

// Whether the id consists of an IPv4 address and this bookie's port, like "10.0.0.5:3181".
static bool is_address_id(struct rt_bytes id, int64_t port) {
    char end[16];
    snprintf(end, sizeof(end), ":%d", (int)port);
    size_t size = strlen(end);
    if (id.size <= size || memcmp(id.data + id.size - size, end, size) != 0) return false;
    for (size_t i = 0; i < id.size - size; i++) {
        if (id.data[i] != '.' && (id.data[i] < '0' || id.data[i] > '9')) return false;
    }
    return true;
}

// Earlier versions ignored useHostNameAsBookieID and used the address as the id. Existing ledgers
// contain that id, so it is kept. Clients find the host in the registration, whatever the id is.
void bookie_node_keep_cookie_id(struct bookie_node *node) {
    const struct bookie_values *values = &node->options.config->values;
    struct bookie_cookies *cookies = &node->cookies;
    if (!values->use_host_name || values->bookie_id[0] || values->advertised_address[0]) return;
    const struct bookie_cookie_dir *dir = &cookies->dirs[0];
    if (!dir->has_cookie || !is_address_id(dir->cookie.bookie, values->port)) return;
    if (rt_bytes_equal(dir->cookie.bookie, cookies->own.bookie)) return;
    struct rt_bytes old = dir->cookie.bookie;
    rt_log_warn("bookie",
                "keeps the id of its disks, since ledgers know it; bookieId=%.*s in the "
                "configuration says the same id=%.*s host=%s",
                (int)old.size, (const char *)old.data, (int)old.size, (const char *)old.data,
                node->host);
    cookies->own.bookie = old;
    rt_free(node->id);
    node->id = rt_alloc(old.size + 1);
    memcpy(node->id, old.data, old.size);
    node->id[old.size] = '\0';
}
