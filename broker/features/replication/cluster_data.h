// How to reach another cluster: its record in the metadata service (ClusterData), completed by the
// brokerClient... keys of this broker's configuration. See
// docs/protocols/pulsar-geo-replication.md, 3.4. Pure.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_CLUSTER_DATA_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_CLUSTER_DATA_H

#include "broker/config/config.h"
#include "client/client.h"
#include "runtime/arena.h"
#include "runtime/tls.h"

// All texts are in the arena.
struct replication_cluster_data {
    const char *service_url;    // pulsar:// or pulsar+ssl://, perhaps with several hosts
    const char *web_url;        // http:// or https://; NULL: the record has none
    const char *listener;       // advertised listener; NULL: the default
    const char *sni_proxy_url;  // proxyServiceUrl if proxyProtocol is SNI; otherwise NULL
    const char *auth_plugin, *auth_params;  // as in client/credentials.h; NULL: none
    // For the broker's own cluster: broker_own_secret, and the address of a standalone, which is
    // borrowed from the configuration. NULL: none.
    const char *secret, *only_address;
    // The credentials of an open client of this cluster, which its owner may set; borrowed.
    struct client_credentials *credentials;
    struct rt_tls tls;
};

// `config` may be NULL. Fails with RT_EINVAL if the record is damaged, has no address, or names an
// authentication plugin that this broker does not have; `why` says which.
rt_err replication_cluster_data_read(struct rt_bytes record, const struct broker_config *config,
                                     struct rt_arena *arena, struct replication_cluster_data *data,
                                     struct rt_why *why);

// THE BROKER'S OWN CLUSTER

// Like replication_cluster_data_read(), from the broker's addresses. One of them may be NULL.
rt_err replication_cluster_data_own(const char *url, const char *url_tls,
                                    const struct broker_config *config, struct rt_arena *arena,
                                    struct replication_cluster_data *data, struct rt_why *why);

// Lets `data`, which describes the broker's own cluster, use the broker's own login.
void replication_cluster_data_set_own_auth(struct replication_cluster_data *data,
                                           const struct broker_config *config,
                                           struct rt_arena *arena);

// Every client that connects within its cluster starts from these options, which borrow from
// `data`. It may shorten the keep-alive interval down to 3 s: a broker that does not read a
// connection sends PINGs more often than that.
struct client_options replication_own_client_options(const struct replication_cluster_data *data);

#endif
