// Decides which clients are served. The roles are those of BookKeeper's BookieAuthZFactory: the
// organizational unit of a certificate is "0:role1,role2;1:cluster", and only its first role
// counts.
#include <string.h>

#include "bookie/server/protocol/conn.h"
#include "runtime/tls/tls_trust.h"

// Removes the text up to the next separator, and returns it.
static struct rt_bytes field_pop(struct rt_bytes *text, char separator) {
    const uint8_t *end = text->size ? memchr(text->data, separator, text->size) : NULL;
    struct rt_bytes part = RT_BYTES(text->data, end ? (size_t)(end - text->data) : text->size);
    *text = end ? rt_bytes_skip(*text, part.size + 1) : (struct rt_bytes){0};
    return part;
}

static struct rt_bytes trimmed(struct rt_bytes text) {
    while (text.size && text.data[0] == ' ') text = rt_bytes_skip(text, 1);
    while (text.size && text.data[text.size - 1] == ' ') text.size--;
    return text;
}

// Returns the role in an organizational unit. Of several fields with the code 0 the last one
// counts, as in BookKeeper.
static struct rt_bytes role_of(struct rt_bytes unit) {
    struct rt_bytes role = {0};
    while (unit.size) {
        struct rt_bytes part = field_pop(&unit, ';');
        if (!rt_bytes_starts_with(part, RT_BYTES_LITERAL("0:"))) continue;
        part = rt_bytes_skip(part, strlen("0:"));
        role = trimmed(field_pop(&part, ','));
    }
    return role;
}

static bool has_role_of(const struct rt_conn *stream, const char *roles) {
    struct rt_buf unit = {0};
    struct rt_bytes role = {0};
    bool is_listed = false;
    if (rt_conn_certified_unit(stream, &unit)) role = role_of(rt_buf_bytes(&unit));
    for (struct rt_bytes rest = rt_bytes_of(roles); role.size && rest.size;)
        is_listed |= rt_bytes_equal(trimmed(field_pop(&rest, ',')), role);
    rt_buf_fini(&unit);
    return is_listed;
}

bool bookie_server_is_open_to_all(const struct bookie_server *server) {
    return !server->options.requires_tls && !server->options.authorized_roles;
}

void bookie_conn_on_secured(struct rt_conn *stream) {
    struct bookie_conn *conn = rt_container_of(stream, struct bookie_conn, stream);
    const char *roles = conn->server->options.authorized_roles;
    conn->is_authorized = !roles || has_role_of(stream, roles);
}

void bookie_conn_refusal_log(struct bookie_conn *conn) {
    if (!rt_log_allows(&conn->server->log_limit, "bookie")) return;
    rt_log_warn("bookie", "request refused, because the client %s peer=%s",
                conn->is_secure ? "has none of authorizedRoles in its certificate"
                                : "has not started TLS",
                rt_conn_peer(&conn->stream));
}
