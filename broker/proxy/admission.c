#include "broker/proxy/admission.h"

#include <assert.h>

#include "runtime/hash.h"
#include "runtime/ip.h"

struct proxy_address_count {
    UT_hash_handle hh;
    struct rt_ip ip;
    int64_t count;
};

struct proxy_admission {
    struct proxy_broadcast broadcast;
    struct proxy_client *client;
    struct rt_ip ip;
    bool is_counted;
};

static struct proxy_admission *admission_of(struct proxy_broadcast *broadcast) {
    return rt_container_of(broadcast, struct proxy_admission, broadcast);
}

static struct proxy_address_count *count_find(struct proxy_shard *shard, const struct rt_ip *ip) {
    struct proxy_address_count *found = NULL;
    HASH_FIND(hh, shard->addresses, ip, sizeof(*ip), found);
    return found;
}

static void address_count_increment(struct proxy_broadcast *broadcast, struct proxy_shard *shard) {
    struct proxy_admission *admission = admission_of(broadcast);
    struct proxy_address_count *address = count_find(shard, &admission->ip);
    if (!address) {
        address = RT_NEW(struct proxy_address_count);
        address->ip = admission->ip;
        HASH_ADD(hh, shard->addresses, ip, sizeof(address->ip), address);
    }
    admission->is_counted = address->count < shard->site->config->shared.connections_per_ip_max;
    address->count += admission->is_counted;
}

static void address_count_decrement(struct proxy_broadcast *broadcast, struct proxy_shard *shard) {
    struct proxy_address_count *address = count_find(shard, &admission_of(broadcast)->ip);
    assert(address && address->count > 0);
    if (--address->count) return;
    HASH_DEL(shard->addresses, address);
    rt_free(address);
}

static void on_address_count_checked(struct proxy_broadcast *broadcast) {
    struct proxy_admission *admission = admission_of(broadcast);
    struct proxy_client *client = admission->client;
    if (admission->is_counted) {
        proxy_client_pause(client, PROXY_PAUSE_ADMISSION, false);
    } else {
        proxy_count(client->shard, PROXY_CONNECTIONS_REJECTED, 1);
        proxy_warn(client->shard, "connection refused peer=%s limit=%s",
                   rt_conn_peer(&client->conn), "maxConcurrentInboundConnectionsPerIp");
        rt_conn_close(&client->conn, RT_EBUSY);
    }
    proxy_client_drop(client);
}

static void on_address_count_released(struct proxy_broadcast *broadcast) {
    rt_free(admission_of(broadcast));
}

struct proxy_admission *proxy_admission_begin(struct proxy_client *client) {
    struct rt_endpoint peer = {0};
    if (!client->shard->site->config->shared.connections_per_ip_max) return NULL;
    // Peers without an IP address, which only the simulator has, count as one.
    (void)rt_endpoint_parse(rt_bytes_of(rt_conn_peer(&client->conn)), &peer);
    struct proxy_admission *admission = RT_NEW(struct proxy_admission);
    *admission = (struct proxy_admission){
        .broadcast = {.visit = address_count_increment, .returned = on_address_count_checked},
        .client = client,
        .ip = peer.ip};
    proxy_client_hold(client);
    proxy_client_pause(client, PROXY_PAUSE_ADMISSION, true);
    proxy_broadcast_start(&admission->broadcast, client->shard, 1);
    return admission;
}

void proxy_admission_end(struct proxy_admission *admission, struct proxy_shard *shard) {
    if (!admission || !admission->is_counted) return rt_free(admission);
    admission->broadcast = (struct proxy_broadcast){.visit = address_count_decrement,
                                                    .returned = on_address_count_released};
    proxy_broadcast_start(&admission->broadcast, shard, 1);
}
