#include "broker/service/handles/links.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "broker/auth/client_params.h"
#include "broker/config/config.h"
#include "broker/features/replication/cluster_data.h"
#include "broker/service/handles/local_broker.h"
#include "broker/service/service.h"
#include "broker/service/tenants/connections.h"
#include "runtime/hash.h"
#include "runtime/machine.h"
#include "runtime/backoff.h"

// The wall clock may jump, so the expiry is checked every minute.
enum { EXPIRY_CHECK_S = 60 };

struct broker_link {
    UT_hash_handle hh;
    struct broker_links *links;
    struct rt_buf key;
    struct client *client;
    struct broker_local *local;  // NULL: it uses Pulsar's port for all topics
    uint64_t expires_s;
    struct rt_timer expiry;
    unsigned refs;
    // A link of the broker itself keeps its connections until the service closes.
    bool is_kept;
    struct replication_cluster_data access;
    struct rt_arena arena;
    struct rt_task step;  // of closing
};

// The links of one loop. This exists while there are any.
struct broker_links {
    struct broker_service *service;
    struct broker_service_hook hook;
    struct broker_link *by_user;  // uthash by key
    unsigned count;               // includes the links that are closing
};

// THE TABLE

// Disconnects all links. The only handles left are waiting for the reply to a close, and a remote
// broker that hangs must not delay this broker's stop.
static void on_service_close(struct broker_service_hook *hook) {
    struct broker_links *links = rt_container_of(hook, struct broker_links, hook);
    struct broker_link *link, *next;
    HASH_ITER (hh, links->by_user, link, next) {
        client_disconnect(link->client);
        if (link->is_kept) broker_link_unref(link);
    }
}

static struct broker_links *links_ref(struct broker_service *service) {
    struct broker_links *links = service->links;
    if (!links) {
        links = service->links = RT_NEW(struct broker_links);
        links->service = service;
        links->hook.close = on_service_close;
        broker_service_hook_add(service, &links->hook);
        broker_service_ref(service);
    }
    links->count++;
    return links;
}

static void links_unref(struct broker_links *links) {
    struct broker_service *service = links->service;
    if (--links->count) return;
    broker_service_hook_remove(&links->hook);
    service->links = NULL;
    rt_free(links);
    broker_service_unref(service);
}

static void link_key_append(struct rt_buf *key, const char *text) {
    if (text)
        rt_buf_print(key, "%zu:%s", strlen(text), text);
    else
        rt_buf_print(key, "-");
}

static void link_key_build(const struct broker_handle_user *user, bool is_remote,
                           struct rt_buf *key) {
    rt_buf_print(key, "%d %d %d %" PRIu64 " ", is_remote, user->is_broker, user->is_permitted,
                 user->expires_s);
    link_key_append(key, user->role);
    link_key_append(key, user->proxy);
    link_key_append(key, user->lists.client);
    link_key_append(key, user->lists.proxy);
    rt_buf_append(key, RT_BYTES(&user->lists.host, sizeof(user->lists.host)));
    link_key_append(key, user->auth_method);
    link_key_append(key, user->auth_data);
    link_key_append(key, user->client);
}

// LINKS

// Disconnects a link whose credentials have expired. Its producers and consumers then repeat their
// lookups, which are refused.
static void expiry_fire(struct rt_timer *timer) {
    struct broker_link *link = rt_container_of(timer, struct broker_link, expiry);
    uint64_t now_s = rt_machine_wall_ns(rt_loop_machine(timer->loop)) / RT_NS_PER_S;
    uint64_t left_s = now_s < link->expires_s ? link->expires_s - now_s : EXPIRY_CHECK_S;
    rt_timer_after(timer, (left_s < EXPIRY_CHECK_S ? left_s : EXPIRY_CHECK_S) * RT_NS_PER_S);
    if (now_s >= link->expires_s) client_disconnect(link->client);
}

static void link_free(struct rt_task *task) {
    struct broker_link *link = rt_container_of(task, struct broker_link, step);
    struct broker_links *links = link->links;
    rt_buf_fini(&link->key);
    rt_arena_fini(&link->arena);
    rt_free(link);
    links_unref(links);
}

static void on_client_closed(struct rt_task *task) {
    struct broker_link *link = rt_container_of(task, struct broker_link, step);
    if (!link->local) return link_free(task);
    rt_task_init(task, link_free, "service.link");
    broker_local_close(link->local, task);
}

// A user's link presents neither the credentials nor the certificate of this broker.
static rt_err link_access_configure(struct broker_link *link, const struct broker_handle_user *user,
                                    struct rt_why *why) {
    const struct broker_service *service = link->links->service;
    const struct broker_address *own = broker_service_address(service, "pulsar");
    if (user->is_broker)
        return replication_cluster_data_own(own->url, own->url_tls, service->config, &link->arena,
                                            &link->access, why);
    link->access.tls = broker_client_tls_verify_options(service->config);
    link->access.only_address = service->config->process.own_address;
    return RT_OK;
}

static rt_err link_client_open(struct broker_link *link, const struct broker_handle_user *user,
                               const char *url, struct rt_why *why) {
    rt_err err = link_access_configure(link, user, why);
    if (err) return err;
    struct client_options options = replication_own_client_options(&link->access);
    options.service_url = url;
    options.version = BROKER_LINK_CLIENT;
    if (!user->is_broker) {
        options.token = user->auth_data;
        options.auth_method = user->auth_method;
    }
    // The broker's own link retries sooner, since many clients wait for it.
    options.backoff_max_ms = user->is_broker ? RT_RETRY_CONNECT.max_ms : RT_RETRY_SHORT.max_ms;
    options.ends_when_denied = true;
    options.local = link->local ? broker_local_interface(link->local) : NULL;
    return client_open(link->links->service->loop, &options, &link->client, why);
}

// Takes over the memory of `key`.
static struct broker_link *link_new(struct broker_service *service,
                                    const struct broker_handle_user *user, const char *url,
                                    struct rt_buf key, bool is_remote) {
    struct broker_link *link = RT_NEW(struct broker_link);
    struct rt_why why;
    link->links = links_ref(service);
    link->key = key;
    link->local = is_remote ? NULL : broker_local_new(service, user);
    rt_task_init(&link->step, on_client_closed, "service.link");
    if (link_client_open(link, user, url, &why)) {
        if (rt_log_allows(&service->log_limit, "broker"))
            rt_log_error("broker", "this broker cannot use its own address: %s", why.text);
        rt_defer(service->loop, &link->step);
        return NULL;
    }
    if (link->local) broker_local_connect(link->local, link->client, url);
    link->is_kept = user->is_broker;
    link->refs = link->is_kept;
    link->expires_s = user->expires_s;
    rt_timer_init(&link->expiry, service->loop, expiry_fire, "service.link_expiry");
    if (link->expires_s) expiry_fire(&link->expiry);
    HASH_ADD_KEYPTR(hh, link->links->by_user, link->key.data, link->key.size, link);
    return link;
}

static struct broker_link *link_ref(struct broker_service *service,
                                    const struct broker_handle_user *user, bool is_remote) {
    const struct broker_address *own = broker_service_address(service, "pulsar");
    struct broker_link *link = NULL;
    struct rt_buf key = {0};
    if (!own || service->is_closing) return NULL;
    bool uses_tls = own->url_tls && (service->config->client_tls || !own->url);
    link_key_build(user, is_remote, &key);
    if (service->links) HASH_FIND(hh, service->links->by_user, key.data, key.size, link);
    if (link)
        rt_buf_fini(&key);
    else
        link = link_new(service, user, uses_tls ? own->url_tls : own->url, key, is_remote);
    if (link) link->refs++;
    return link;
}

struct broker_link *broker_link_ref(struct broker_service *service,
                                    const struct broker_handle_user *user) {
    return link_ref(service, user, false);
}

struct broker_link *broker_link_ref_remote(struct broker_service *service,
                                           const struct broker_handle_user *user) {
    return link_ref(service, user, true);
}

void broker_link_unref(struct broker_link *link) {
    assert(link->refs > 0);
    if (--link->refs) return;
    HASH_DEL(link->links->by_user, link);
    rt_timer_cancel(&link->expiry);
    if (link->local) broker_local_disconnect(link->local);
    client_close(link->client, &link->step);
}

struct client *broker_link_client(const struct broker_link *link) {
    return link->client;
}
