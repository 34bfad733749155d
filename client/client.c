#include "client/internal.h"

#include <assert.h>
#include <string.h>

#include "client/service_url.h"
#include "runtime/address.h"
#include "runtime/backoff.h"

enum { HOSTS_MAX = 64, PORT_PLAIN = 6650, PORT_TLS = 6651 };

static const char plain_scheme[] = "pulsar://", tls_scheme[] = "pulsar+ssl://";

static bool scheme_take(struct rt_bytes *url, const char *scheme) {
    if (!rt_bytes_starts_with(*url, rt_bytes_of(scheme))) return false;
    *url = rt_bytes_skip(*url, strlen(scheme));
    return true;
}

// THE SERVICE URL

static const char *address_scheme(bool uses_tls) {
    return uses_tls ? "tls+tcp://" : "tcp://";
}

static void address_print(bool uses_tls, struct rt_bytes host, struct rt_buf *text) {
    const uint8_t *bracket = host.size ? memrchr(host.data, ']', host.size) : NULL;
    const uint8_t *from = bracket ? bracket : host.data;
    bool has_port = host.size && memchr(from, ':', host.size - (size_t)(from - host.data));
    rt_buf_print(text, "%s%.*s", address_scheme(uses_tls), (int)host.size, (const char *)host.data);
    if (!has_port) rt_buf_print(text, ":%d", uses_tls ? PORT_TLS : PORT_PLAIN);
    rt_buf_append(text, RT_BYTES("", 1));
}

static rt_err host_add(struct client *client, struct rt_bytes host, struct rt_why *why) {
    struct rt_buf text = {0};
    struct rt_address address;
    address_print(client->uses_tls, host, &text);
    rt_err err = rt_address_parse((const char *)text.data, &address, why);
    if (!err && client->host_count == HOSTS_MAX)
        err = rt_why_set(why, RT_EADDRESS, "more than %d hosts", HOSTS_MAX);
    if (!err) {
        struct client_host *at = &client->hosts[client->host_count++];
        at->address = rt_strdup((const char *)text.data);
        at->name = rt_strdup((const char *)text.data + strlen(address_scheme(client->uses_tls)));
    }
    rt_buf_fini(&text);
    return err;
}

static rt_err url_parse(struct client *client, const char *given, struct rt_why *why) {
    struct rt_bytes url = rt_bytes_of(given);
    client->uses_tls = scheme_take(&url, tls_scheme);
    if (!client->uses_tls && !scheme_take(&url, plain_scheme))
        return rt_why_set(why, RT_EADDRESS,
                          "the service URL '%s' does not begin with pulsar:// or pulsar+ssl://",
                          given);
    while (url.size && url.data[url.size - 1] == '/') url.size--;
    client->hosts = rt_alloc_zero(HOSTS_MAX, sizeof(client->hosts[0]));
    for (;;) {
        const uint8_t *comma = url.size ? memchr(url.data, ',', url.size) : NULL;
        size_t size = comma ? (size_t)(comma - url.data) : url.size;
        rt_err err = host_add(client, RT_BYTES(url.data, size), why);
        if (err) return rt_why_prefix(why, err, "the service URL '%s'", given);
        if (!comma) return RT_OK;
        url = rt_bytes_skip(url, size + 1);
    }
}

// Pulsar accepts both schemes for the proxy, and uses TLS with either.
static rt_err sni_proxy_parse(struct client *client, const char *given, struct rt_why *why) {
    struct rt_bytes url = rt_bytes_of(given);
    struct rt_buf text = {0};
    struct rt_address address;
    bool has_scheme = scheme_take(&url, tls_scheme) || scheme_take(&url, plain_scheme);
    while (url.size && url.data[url.size - 1] == '/') url.size--;
    address_print(true, url, &text);
    client->sni_proxy = rt_strdup((const char *)text.data);
    rt_buf_fini(&text);
    if (has_scheme && url.size && !rt_address_parse(client->sni_proxy, &address, NULL))
        return RT_OK;
    return rt_why_set(why, RT_EADDRESS, "the proxy's URL '%s' is not pulsar+ssl://host:port",
                      given);
}

bool client_address_of(struct rt_bytes url, struct rt_buf *address) {
    bool uses_tls = scheme_take(&url, tls_scheme);
    if (!uses_tls && !scheme_take(&url, plain_scheme)) return false;
    while (url.size && url.data[url.size - 1] == '/') url.size--;
    if (!url.size || memchr(url.data, 0, url.size)) return false;
    rt_buf_clear(address);
    rt_buf_print(address, "%s%.*s", uses_tls ? "tls+tcp://" : "tcp://", (int)url.size,
                 (const char *)url.data);
    rt_buf_append(address, RT_BYTES("", 1));
    return true;
}

bool client_service_address(const struct client *client, struct rt_bytes url, unsigned attempt,
                            struct rt_buf *address) {
    unsigned hosts = 1;
    struct rt_address parsed;
    struct rt_why why;
    if (!scheme_take(&url, client->uses_tls ? tls_scheme : plain_scheme)) return false;
    while (url.size && url.data[url.size - 1] == '/') url.size--;
    if (!url.size || memchr(url.data, 0, url.size)) return false;
    for (size_t i = 0; i < url.size; i++) hosts += url.data[i] == ',';
    for (unsigned left = attempt % hosts;; left--) {
        const uint8_t *comma = memchr(url.data, ',', url.size);
        struct rt_bytes host = RT_BYTES(url.data, comma ? (size_t)(comma - url.data) : url.size);
        if (left) {
            url = rt_bytes_skip(url, host.size + 1);
            continue;
        }
        rt_buf_clear(address);
        address_print(client->uses_tls, host, address);
        return !rt_address_parse((const char *)address->data, &parsed, &why);
    }
}

// OPENING AND CLOSING

static uint64_t or_default(uint64_t value, uint64_t preset) {
    return value ? value : preset;
}

static void options_complete(struct client *client) {
    struct client_options *options = &client->options;
    options->operation_timeout_ms = or_default(options->operation_timeout_ms, 30000);
    options->connect_timeout_ms = or_default(options->connect_timeout_ms, 10000);
    options->keep_alive_ms = or_default(options->keep_alive_ms, 30000);
    options->backoff_first_ms = or_default(options->backoff_first_ms, 100);
    options->backoff_max_ms = or_default(options->backoff_max_ms, 60000);
    options->frame_size_max = or_default(options->frame_size_max, PROTO_PULSAR_FRAME_LIMIT);
    client->token = options->token ? rt_strdup(options->token) : NULL;
    client->auth_method = rt_strdup(options->auth_method ? options->auth_method : "token");
    client->listener_name = options->listener_name ? rt_strdup(options->listener_name) : NULL;
    client->version = rt_strdup(options->version ? options->version : "Geminga");
}

static void client_free(struct client *client) {
    for (unsigned i = 0; i < client->host_count; i++) {
        rt_free(client->hosts[i].address);
        rt_free(client->hosts[i].name);
    }
    rt_free(client->hosts);
    rt_free(client->sni_proxy);
    rt_free(client->token);
    rt_free(client->auth_method);
    rt_free(client->listener_name);
    rt_free(client->version);
    client_places_free(client);
    rt_free(client);
}

struct client_credentials *client_credentials_of(const struct client *client) {
    return client->credentials;
}

rt_err client_service_url_check(const char *url, struct rt_why *why) {
    struct client *unopened = RT_NEW(struct client);
    rt_err err = url_parse(unopened, url, why);
    client_free(unopened);
    return err;
}

rt_err client_open(struct rt_loop *loop, const struct client_options *options,
                   struct client **client, struct rt_why *why) {
    struct client *self = RT_NEW(struct client);
    self->loop = loop;
    self->options = *options;
    self->log_limit.burst = 10;
    rt_list_init(&self->channels);
    options_complete(self);
    self->credentials = options->credentials;
    rt_err err = url_parse(self, options->service_url, why);
    if (!err && options->sni_proxy_url && self->uses_tls)
        err = sni_proxy_parse(self, options->sni_proxy_url, why);
    if (!err && !self->credentials && options->auth_plugin && *options->auth_plugin)
        err = client_credentials_open(loop, options->auth_plugin, options->auth_params,
                                      &self->credentials, why);
    if (err) {
        client_free(self);
        return err;
    }
    self->host_at = (unsigned)rt_random_below(rt_loop_random(loop), self->host_count);
    *client = self;
    return RT_OK;
}

void client_close(struct client *client, struct rt_task *closed) {
    assert(!client->closed && client->user_count == 0);
    client->closed = closed;
    if (client->local_channel) client_channel_close(client->local_channel, RT_OK);
    rt_list_each (node, &client->channels) {
        rt_conn_close(&rt_container_of(node, struct client_channel, link)->conn, RT_OK);
    }
    client_maybe_closed(client);
}

void client_disconnect(struct client *client) {
    struct rt_list open;  // callbacks may open new channels, which stay
    rt_list_init(&open);
    rt_list_splice(&open, &client->channels);
    while (!rt_list_is_empty(&open))
        client_channel_close(rt_container_of(open.next, struct client_channel, link), RT_ETIMEDOUT);
}

void client_maybe_closed(struct client *client) {
    if (!client->closed || client->channel_count) return;
    if (client->credentials && !client->options.credentials)
        client_credentials_close(client->credentials, client->closed);
    else
        rt_defer(client->loop, client->closed);
    client_free(client);
}

// HELPERS

uint64_t client_next_id(struct client *client) {
    return ++client->last_id;
}

uint64_t client_backoff_ns(struct client *client, unsigned failures) {
    const struct rt_backoff backoff = {client->options.backoff_first_ms,
                                       client->options.backoff_max_ms};
    return rt_retry_ns(client->loop, backoff, failures);
}

bool client_result_denies(client_result result) {
    return result == client_result_of(PROTO_PULSAR_ERR_AUTHENTICATION_ERROR) ||
           result == client_result_of(PROTO_PULSAR_ERR_AUTHORIZATION_ERROR);
}

bool client_result_passes(client_result result) {
    switch ((int)result) {
    case CLIENT_TIMED_OUT:
    case CLIENT_DISCONNECTED:
    case CLIENT_UNREACHABLE:
    case CLIENT_LOOKUP_LOOP:
    case CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_UNKNOWN_ERROR:
    case CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_METADATA_ERROR:
    case CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_PERSISTENCE_ERROR:
    case CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_SERVICE_NOT_READY:
    case CLIENT_REFUSED + (int)PROTO_PULSAR_ERR_TOO_MANY_REQUESTS: return true;
    default: return false;
    }
}

const struct proto_pulsar_property *client_properties_copy(struct rt_arena *arena,
                                                           const struct proto_pulsar_property *from,
                                                           size_t count) {
    struct proto_pulsar_property *to = rt_arena_zero(arena, count + 1, sizeof(*to));
    for (size_t i = 0; i < count; i++) {
        to[i].key = rt_arena_copy(arena, from[i].key);
        to[i].value = rt_arena_copy(arena, from[i].value);
    }
    return to;
}

const struct proto_pulsar_schema *client_schema_copy(struct rt_arena *arena,
                                                     const struct proto_pulsar_schema *from) {
    if (!from) return NULL;
    struct proto_pulsar_schema *to = rt_arena_zero(arena, 1, sizeof(*to));
    *to = *from;
    to->name = rt_arena_copy(arena, from->name);
    to->schema_data = rt_arena_copy(arena, from->schema_data);
    to->properties = client_properties_copy(arena, from->properties, from->properties_count);
    return to;
}

static int compare(int64_t a, int64_t b) {
    return (a > b) - (a < b);
}

int client_id_compare(const struct client_id *a, const struct client_id *b) {
    int order = compare(a->ledger, b->ledger);
    if (!order) order = compare(a->entry, b->entry);
    return order ? order : compare(a->batch_index, b->batch_index);
}

void client_topic_complete(const char *given, struct rt_buf *full) {
    if (!strstr(given, "://"))
        rt_buf_print(full, "persistent://%s", strchr(given, '/') ? "" : "public/default/");
    rt_buf_print(full, "%s", given);
    rt_buf_append(full, RT_BYTES("", 1));
}

rt_err client_first_contact_error(const struct client *client) {
    return client->has_connected ? RT_OK : client->trouble_err;
}

const char *client_trouble(const struct client *client) {
    return client->trouble;
}
