#include "cli/servers/broker_stores.h"

#include <string.h>

#include "bookie/server/node/bk_config.h"
#include "meta/client/servers.h"

// Whether a list such as "h1:2181,h2:2181/path" contains the server.
static bool is_server_listed(const char *list, const char *server, size_t size) {
    for (;;) {
        size_t length = strcspn(list, ",/");
        if (length == size && memcmp(list, server, size) == 0) return true;
        if (list[length] != ',') return false;
        list += length + 1;
    }
}

static bool have_common_server(const char *servers, const char *others) {
    for (;;) {
        size_t size = strcspn(servers, ",/");
        if (is_server_listed(others, servers, size)) return true;
        if (servers[size] != ',') return false;
        servers += size + 1;
    }
}

// Returns the path after the list of servers, without a final slash.
static struct rt_bytes chroot_of(const char *servers) {
    struct rt_bytes path = rt_bytes_of(servers + strcspn(servers, "/"));
    while (path.size > 0 && path.data[path.size - 1] == '/') path.size--;
    return path;
}

static rt_err servers_check(const char *key, const char *text, struct rt_why *why) {
    struct meta_client_servers servers;
    struct rt_random random = {0};
    if (strstr(text, "://"))
        return rt_why_set(why, RT_EUNSUPPORTED,
                          "%s: '%.200s' is not supported; the form is zk:HOST:2181,HOST:2181/PATH",
                          key, text);
    rt_random_seed(&random, 1);
    rt_err err = meta_client_servers_parse(&servers, text, false, &random, why);
    if (err) return rt_why_prefix(why, err, "%s", key);
    meta_client_servers_fini(&servers);
    return RT_OK;
}

static rt_err url_normalize(const char *key, char **url, struct rt_why *why) {
    if (strncmp(*url, "zk:", 3) == 0) {
        char *bare = rt_strdup(*url + 3);
        rt_free(*url);
        *url = bare;
    }
    return servers_check(key, *url, why);
}

static rt_err shared_store_resolve(struct broker_config *config, struct rt_why *why) {
    if (!config->configuration_store[0]) return RT_OK;
    rt_err err = url_normalize("configurationMetadataStoreUrl", &config->configuration_store, why);
    const char *store = config->configuration_store;
    if (err) return err;
    if (!have_common_server(store, config->metadata) ||
        !rt_bytes_equal(chroot_of(store), chroot_of(config->metadata)))
        config->locations.shared = rt_strdup(store);
    return RT_OK;
}

// Ledger metadata that cannot be reached through metadataStoreUrl's session gets a session of its
// own.
static rt_err ledger_store_resolve(struct broker_config *config, struct rt_why *why) {
    static const char key[] = "bookkeeperMetadataServiceUri";
    const struct rt_bytes chroot = chroot_of(config->metadata);
    char *servers = NULL, *root = NULL;
    if (!config->ledgers[0]) return RT_OK;
    rt_err err = bookie_metadata_uri_parse(config->ledgers, &servers, &root, why);
    if (err) return rt_why_prefix(why, err, "%s", key);
    bool is_local = have_common_server(servers, config->metadata) &&
                    rt_bytes_starts_with(rt_bytes_of(root), chroot) && root[chroot.size] == '/';
    err = servers_check(key, servers, why);
    config->locations.ledgers_root = rt_strdup(is_local ? root + chroot.size : root);
    if (!is_local) config->locations.ledger_servers = rt_strdup(servers);
    rt_free(servers);
    rt_free(root);
    return err;
}

rt_err cli_broker_stores_resolve(struct broker_config *config, struct rt_why *why) {
    if (!config->metadata[0])
        return rt_why_set(
            why, RT_EINVAL,
            "metadataStoreUrl is missing: set it or add --metadata-store-url zk:HOST:2181");
    rt_err err = url_normalize("metadataStoreUrl", &config->metadata, why);
    if (!err) err = shared_store_resolve(config, why);
    return err ? err : ledger_store_resolve(config, why);
}

void cli_broker_stores_free(struct broker_config *config) {
    rt_free(config->locations.shared);
    rt_free(config->locations.ledger_servers);
    rt_free(config->locations.ledgers_root);
}
