#include "broker/features/replication/remote.h"

#include <stdio.h>
#include <string.h>

#include "broker/features/replication/memory_share.h"
#include "broker/features/replication/tenant_clusters.h"
#include "broker/records/follower.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"
#include "runtime/machine.h"

enum { CLOSE_MS = 1000 };

struct replication_remotes {
    struct broker_topics *topics;
    struct rt_loop *loop;
    const struct broker_config *config;
    struct replication_remote *items;  // uthash by name
    struct rt_buf own;                 // record that replaces those of all clusters; empty: none
    uint64_t keep_alive_ms;            // 0: the client's default
    struct replication_tenants tenants;
    struct offload_custody_watch custody;
    bool is_silent;  // the cluster is a copy of another one, or that is not known yet
    bool is_closing;
};

struct replication_remote {
    UT_hash_handle hh;
    struct replication_remotes *remotes;
    struct rt_list users;
    struct replication_share share;
    struct replication_peer *peer;  // the current one, or NULL
    unsigned peer_count;            // includes those that are being opened or closed
    struct broker_follower *follower;
    struct rt_buf record;  // as it was read last
    char trouble[320];  // why there is no client; empty: there is one
    char name[];
};

static void error_text_set(struct replication_remote *remote, const char *text) {
    if (strcmp(remote->trouble, text) == 0) return;
    snprintf(remote->trouble, sizeof(remote->trouble), "%s", text);
    if (*text)
        rt_log_warn("broker", "no replication to another cluster cluster=%s why=%s", remote->name,
                    text);
}

static void maybe_free(struct replication_remotes *remotes) {
    struct broker_topics *topics = remotes->topics;
    struct replication_remote *remote, *next;
    if (!remotes->is_closing) return;
    HASH_ITER (hh, remotes->items, remote, next) {
        if (remote->peer_count || !rt_list_is_empty(&remote->users)) return;
    }
    HASH_ITER (hh, remotes->items, remote, next) {
        HASH_DEL(remotes->items, remote);
        rt_buf_fini(&remote->record);
        rt_free(remote);
    }
    rt_buf_fini(&remotes->own);
    rt_free(remotes);
    broker_topics_drop(topics);
}

// Returns whether nothing may be sent because this cluster is, or may be, a copy of another. Shadow
// topics are exempt, since they are in this cluster.
static bool is_sending_forbidden(const struct replication_remotes *remotes) {
    return remotes->is_silent && !remotes->own.size;
}

static void on_custody_changed(struct offload_custody_watch *watch) {
    struct replication_remotes *remotes =
        rt_container_of(watch, struct replication_remotes, custody);
    enum offload_custody_state state = offload_custody_state(remotes->topics->storage->offload);
    bool was_silenced = is_sending_forbidden(remotes);
    remotes->is_silent = state == OFFLOAD_CUSTODY_UNREAD || state == OFFLOAD_CUSTODY_COPY;
    if (is_sending_forbidden(remotes) == was_silenced) return;
    for (struct replication_remote *remote = remotes->items; remote; remote = remote->hh.next) {
        rt_list_each_safe (node, &remote->users) {
            struct replication_remote_user *user =
                rt_container_of(node, struct replication_remote_user, link);
            user->changed(user);
        }
    }
}

// CLIENTS

static void peer_free(struct replication_peer *peer) {
    struct replication_remote *remote = peer->remote;
    rt_arena_fini(&peer->arena);
    rt_free(peer);
    remote->peer_count--;
    maybe_free(remote->remotes);
}

static void on_client_closed(struct rt_task *task) {
    peer_free(rt_container_of(task, struct replication_peer, closed));
}

static void peer_maybe_close(struct replication_peer *peer) {
    if (!peer->is_former || peer->users) return;
    rt_timer_cancel(&peer->timeout);
    rt_task_init(&peer->closed, on_client_closed, "broker.replication_client");
    client_close(peer->client, &peer->closed);
}

struct replication_peer *replication_peer_hold(struct replication_remote_user *user) {
    bool is_barred = user->objection || is_sending_forbidden(user->remote->remotes);
    struct replication_peer *peer = is_barred ? NULL : user->remote->peer;
    if (peer) peer->users++;
    return peer;
}

void replication_peer_drop(struct replication_peer *peer) {
    peer->users--;
    peer_maybe_close(peer);
}

bool replication_peer_creates_topics(const struct replication_peer *peer) {
    const struct broker_config *config = peer->remote->remotes->config;
    return !config || config->replication.creates_topics;
}

// Disconnects a client whose cluster does not reply. Closing the connections tells that cluster
// that the producers are gone.
static void timeout_fire(struct rt_timer *timer) {
    client_disconnect(rt_container_of(timer, struct replication_peer, timeout)->client);
}

// Replaces the cluster's client. Replicators drop the old one when they are notified.
static void peer_replace_and_notify(struct replication_remote *remote,
                                    struct replication_peer *peer) {
    struct replication_peer *former = remote->peer;
    remote->peer = peer;
    if (former) former->is_former = true;
    if (former) rt_timer_after(&former->timeout, CLOSE_MS * RT_NS_PER_MS);
    rt_list_each_safe (node, &remote->users) {
        struct replication_remote_user *user =
            rt_container_of(node, struct replication_remote_user, link);
        user->changed(user);
    }
    if (former) peer_maybe_close(former);
}

static void peer_open(struct replication_peer *peer) {
    struct replication_remote *remote = peer->remote;
    const struct replication_cluster_data *data = &peer->data;
    struct rt_why why = {{0}};
    struct client_options options = replication_own_client_options(data);
    options.sni_proxy_url = data->sni_proxy_url;
    options.listener_name = data->listener;
    options.keep_alive_ms = remote->remotes->keep_alive_ms;
    options.is_replicator = true;
    rt_err err = remote->remotes->is_closing ? RT_ECANCELED : RT_OK;
    if (!err) err = client_open(remote->remotes->loop, &options, &peer->client, &why);
    if (!err) {
        peer->data.credentials = client_credentials_of(peer->client);
        error_text_set(remote, "");
        return peer_replace_and_notify(remote, peer);
    }
    error_text_set(remote, why.text);
    peer_free(peer);
}

static void peer_new(struct replication_remote *remote) {
    struct replication_peer *peer = RT_NEW(struct replication_peer);
    struct rt_why why = {{0}};
    peer->remote = remote;
    rt_timer_init(&peer->timeout, remote->remotes->loop, timeout_fire, "broker.replication_peer");
    remote->peer_count++;
    if (replication_cluster_data_read(rt_buf_bytes(&remote->record), remote->remotes->config,
                                      &peer->arena, &peer->data, &why)) {
        error_text_set(remote, why.text);
        return peer_free(peer);
    }
    if (remote->remotes->own.size)
        replication_cluster_data_set_own_auth(&peer->data, remote->remotes->config, &peer->arena);
    peer_open(peer);
}

// THE RECORD of the cluster

static void on_cluster_record_read(void *owner, const struct meta_record_op *read) {
    struct replication_remote *remote = owner;
    const struct rt_buf *own = &remote->remotes->own;
    if (!read && !own->size) {
        rt_buf_clear(&remote->record);
        error_text_set(remote, "the cluster is not known here; create it with its URLs");
        return peer_replace_and_notify(remote, NULL);
    }
    const struct rt_bytes record = own->size ? rt_buf_bytes(own) : read->data;
    if (remote->peer && rt_bytes_equal(rt_buf_bytes(&remote->record), record)) return;
    rt_buf_clear(&remote->record);
    rt_buf_append(&remote->record, record);
    peer_new(remote);
}

// USERS

static void on_tenant_changed(struct replication_tenants *tenants,
                              const struct replication_tenant *tenant) {
    const struct replication_remotes *remotes =
        rt_container_of(tenants, struct replication_remotes, tenants);
    for (struct replication_remote *remote = remotes->items; remote; remote = remote->hh.next) {
        const char *objection = replication_tenant_refusal_reason(tenant, remote->name);
        rt_list_each_safe (node, &remote->users) {
            struct replication_remote_user *user =
                rt_container_of(node, struct replication_remote_user, link);
            if (user->tenant != tenant || user->objection == objection) continue;
            user->objection = objection;
            user->changed(user);
        }
    }
}

void replication_remote_join(struct replication_remotes *remotes, const char *cluster,
                             struct replication_remote_user *user) {
    struct replication_remote *remote = NULL;
    size_t size = strlen(cluster);
    HASH_FIND(hh, remotes->items, cluster, size, remote);
    if (!remote) {
        remote = rt_alloc_zero(1, sizeof(*remote) + size + 1);
        memcpy(remote->name, cluster, size);
        remote->remotes = remotes;
        rt_list_init(&remote->users);
        HASH_ADD_KEYPTR(hh, remotes->items, remote->name, size, remote);
        const struct broker_follower_options options = {
            .loop = remotes->loop,
            .records = remotes->topics->storage->context.records,
            .retry = RT_RETRY_LONG,
            .owner = remote,
            .changed = on_cluster_record_read};
        if (!remotes->is_closing)
            remote->follower = broker_follower_start(&options, "/admin/clusters/", cluster);
    }
    if (user->tenant_name.size && !remotes->own.size)
        offload_custody_share(remotes->topics->storage->offload);
    user->remote = remote;
    rt_list_push_back(&remote->users, &user->link);
    if (!user->tenant_name.size) return;
    user->tenant = replication_tenant_get(&remotes->tenants, user->tenant_name);
    user->objection = replication_tenant_refusal_reason(user->tenant, cluster);
}

void replication_remote_leave(struct replication_remote_user *user) {
    struct replication_remotes *remotes = user->remote->remotes;
    replication_memory_set(user, 0);
    rt_list_remove(&user->link);
    user->remote = NULL;
    maybe_free(remotes);
}

const char *replication_remote_stall_reason(const struct replication_remote_user *user) {
    const struct replication_remote *remote = user->remote;
    if (user->objection) return user->objection;
    if (is_sending_forbidden(remote->remotes) &&
        offload_custody_is_denied(remote->remotes->topics->storage->offload))
        return "this cluster is a copy, and replicates nothing until: geminga restore adopt";
    if (remote->trouble[0]) return remote->trouble;
    return remote->peer ? client_trouble(remote->peer->client) : "its record is being read";
}

// MEMORY

bool replication_memory_reserve(struct replication_remote_user *user, size_t bytes) {
    const struct replication_remotes *remotes = user->remote->remotes;
    const struct rt_machine *machine = rt_loop_machine(remotes->loop);
    size_t limit = replication_share_limit(machine->budget.limit_bytes, HASH_COUNT(remotes->items),
                                           machine->loop_count);
    return replication_share_reserve(&user->remote->share, limit, &user->held_bytes, bytes);
}

void replication_memory_set(struct replication_remote_user *user, size_t bytes) {
    replication_share_set(&user->remote->share, &user->held_bytes, bytes);
}

// ALL CLUSTERS

struct replication_remotes *replication_remotes_new(struct broker_topics *topics) {
    struct replication_remotes *remotes = RT_NEW(struct replication_remotes);
    remotes->topics = topics;
    remotes->loop = topics->loop;
    remotes->tenants = (struct replication_tenants){.topics = topics, .changed = on_tenant_changed};
    remotes->custody.changed = on_custody_changed;
    offload_custody_watch(topics->storage->offload, &remotes->custody);
    on_custody_changed(&remotes->custody);
    return remotes;
}

void replication_remotes_configure(struct replication_remotes *remotes,
                                   const struct broker_config *config) {
    remotes->config = config;
}

void replication_remotes_set_keep_alive(struct replication_remotes *remotes, uint64_t interval_ms) {
    remotes->keep_alive_ms = interval_ms;
}

void replication_remotes_set_own_urls(struct replication_remotes *remotes, const char *url,
                                      const char *url_tls) {
    rt_buf_print(&remotes->own, "{\"brokerServiceUrl\":\"%s\",\"brokerServiceUrlTls\":\"%s\"}",
                 url ? url : "", url_tls ? url_tls : "");
}

const struct broker_config *replication_remotes_config(const struct replication_remotes *remotes) {
    return remotes->config;
}

void replication_remotes_close(struct replication_remotes *remotes) {
    struct replication_remote *remote, *next;
    broker_topics_hold(remotes->topics);
    rt_list_remove(&remotes->custody.link);
    replication_tenants_close(&remotes->tenants);
    HASH_ITER (hh, remotes->items, remote, next) {
        broker_follower_stop(remote->follower);
        peer_replace_and_notify(remote, NULL);
    }
    remotes->is_closing = true;
    maybe_free(remotes);
}
