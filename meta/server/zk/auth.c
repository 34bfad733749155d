// The authenticated ids of a connection: its address, the subject of its TLS certificate, and ids
// added by auth requests. They belong to the connection, not to the session. Every command contains
// them.
#include <string.h>

#include "meta/server/zk/conn.h"
#include "runtime/text/comma_list.h"

enum { IDS_MAX = 64, ID_BYTES_MAX = 16 << 10 };  // per connection; sent with every command

static const char scheme_ip[] = "ip", scheme_digest[] = "digest", scheme_super[] = "super",
                  scheme_x509[] = "x509", scheme_sasl[] = "sasl";

static bool is_known(const struct meta_conn *conn, struct rt_bytes scheme, struct rt_bytes id) {
    for (size_t i = 0; i < conn->id_count; i++) {
        const struct proto_zk_id *known = &conn->ids[i];
        if (rt_bytes_equal(known->scheme, scheme) && rt_bytes_equal(known->id, id)) return true;
    }
    return false;
}

// Returns false if there are too many ids. `scheme_text` must be a literal.
static bool id_add(struct meta_conn *conn, const char *scheme_text, struct rt_bytes id) {
    struct rt_bytes scheme = rt_bytes_of(scheme_text);
    if (is_known(conn, scheme, id)) return true;
    if (conn->id_count == IDS_MAX || conn->id_bytes + id.size > ID_BYTES_MAX) return false;
    uint8_t *copy = rt_alloc(id.size + 1);
    if (id.size) memcpy(copy, id.data, id.size);
    conn->ids = rt_realloc(conn->ids, (conn->id_count + 1) * sizeof(*conn->ids));
    conn->ids[conn->id_count++] = (struct proto_zk_id){scheme, RT_BYTES(copy, id.size)};
    conn->id_bytes += id.size;
    return true;
}

void meta_conn_ids_init(struct meta_conn *conn, struct rt_bytes address) {
    id_add(conn, scheme_ip, address);
}

struct proto_zk_ids meta_conn_ids(const struct meta_conn *conn) {
    return (struct proto_zk_ids){.items = conn->ids, .count = conn->id_count};
}

// Ids are only ever appended, so the first `id_count` are those of the time of the request.
struct proto_zk_ids meta_pending_ids(const struct meta_conn *conn,
                                     const struct meta_pending *pending) {
    struct proto_zk_ids ids = meta_conn_ids(conn);
    if (pending) ids.count = pending->id_count;
    return ids;
}

static int32_t digest_authenticate(struct meta_conn *conn, struct rt_bytes auth) {
    struct meta_server *server = conn->server;
    const char *super = server->options.super_digest;
    if (!auth.data || auth.size > ID_BYTES_MAX || server->options.no_digest)
        return PROTO_ZK_ERR_AUTHFAILED;
    struct rt_bytes id = meta_digest_id(server->options.digest_algorithm, auth, &server->arena);
    bool is_super = super && rt_bytes_equal(id, rt_bytes_of(super));
    if (is_super && !id_add(conn, scheme_super, RT_BYTES_LITERAL("")))
        return PROTO_ZK_ERR_AUTHFAILED;
    return id_add(conn, scheme_digest, id) ? PROTO_ZK_ERR_OK : PROTO_ZK_ERR_AUTHFAILED;
}

// Adds the subject of the TLS certificate, also with the scheme "super" if it is x509_super_user.
void meta_conn_certify(struct meta_conn *conn) {
    const char *super = conn->server->options.x509_super_user;
    struct rt_buf subject = {0};
    if (conn->is_secure && rt_conn_certified_subject(&conn->stream, &subject)) {
        struct rt_bytes id = rt_buf_bytes(&subject);
        bool is_super = super && rt_bytes_equal(id, rt_bytes_of(super));
        bool fits = (!is_super || id_add(conn, scheme_super, id)) && id_add(conn, scheme_x509, id);
        if (!fits)
            rt_log_warn("meta", "a certificate's subject is too long peer=%s bytes=%zu",
                        rt_conn_peer(&conn->stream), id.size);
    }
    rt_buf_fini(&subject);
}

// Succeeds if the connection has a certificate; there is nothing to add.
static int32_t x509_authenticate(const struct meta_conn *conn) {
    for (size_t i = 0; i < conn->id_count; i++) {
        if (rt_bytes_equal(conn->ids[i].scheme, rt_bytes_of(scheme_x509))) return PROTO_ZK_ERR_OK;
    }
    return PROTO_ZK_ERR_AUTHFAILED;
}

// A client names the cluster that it expects. If this is another one the connection closes without
// a reply, so that the client tries its next server.
static int32_t ensemble_check(struct meta_conn *conn, struct rt_bytes name) {
    const char *names = conn->server->options.ensemble_names;
    if (!names || !name.size || rt_comma_list_has(names, name)) return PROTO_ZK_ERR_OK;
    if (rt_log_allows(&conn->server->log_limit, "meta"))
        rt_log_warn("meta", "a client expects another cluster peer=%s expected=%.*s",
                    rt_conn_peer(&conn->stream), (int)name.size, (const char *)name.data);
    meta_conn_close(conn, RT_OK);
    return PROTO_ZK_ERR_BADARGUMENTS;
}

int32_t meta_conn_authenticate(struct meta_conn *conn, struct rt_bytes scheme,
                               struct rt_bytes auth) {
    if (rt_bytes_equal(scheme, rt_bytes_of(scheme_ip))) return PROTO_ZK_ERR_OK;  // added on connect
    if (rt_bytes_equal(scheme, rt_bytes_of(scheme_digest))) return digest_authenticate(conn, auth);
    if (rt_bytes_equal(scheme, rt_bytes_of(scheme_x509))) return x509_authenticate(conn);
    if (rt_bytes_equal(scheme, RT_BYTES_LITERAL("ensemble"))) return ensemble_check(conn, auth);
    return PROTO_ZK_ERR_AUTHFAILED;
}

// ENFORCED AUTHENTICATION

static bool requires_sasl(const struct meta_server_options *options) {
    return options->enforce_auth && options->enforce_auth_schemes &&
           rt_comma_list_has(options->enforce_auth_schemes, rt_bytes_of(scheme_sasl));
}

// Without a list of schemes, any id but the address counts as authentication.
static bool is_authenticated(const struct meta_conn *conn) {
    const char *schemes = conn->server->options.enforce_auth_schemes;
    for (size_t i = 0; i < conn->id_count; i++) {
        struct rt_bytes scheme = conn->ids[i].scheme;
        bool is_address = rt_bytes_equal(scheme, rt_bytes_of(scheme_ip));
        if (schemes ? rt_comma_list_has(schemes, scheme) : !is_address) return true;
    }
    return false;
}

bool meta_conn_may_ask(const struct meta_conn *conn, int32_t opcode) {
    if (!conn->server->options.enforce_auth) return true;
    if (opcode == PROTO_ZK_OP_AUTH || opcode == PROTO_ZK_OP_SASL) return true;
    return is_authenticated(conn);
}

// Without authentication, ACLs alone protect the nodes, as from other writes.
bool meta_conn_may_put(const struct meta_conn *conn) {
    const struct meta_server_options *options = &conn->server->options;
    bool may = options->skip_acl || !(options->super_digest || options->x509_super_user ||
                                      options->sasl_users || options->enforce_auth);
    for (size_t i = 0; i < conn->id_count && !may; i++)
        may = rt_bytes_equal(conn->ids[i].scheme, rt_bytes_of(scheme_super));
    return may;
}

// SASL

static bool sasl_user_add(struct meta_conn *conn, const char *name) {
    const char *super = conn->server->options.sasl_super_user;
    if (super && strcmp(super, name) == 0 && !id_add(conn, scheme_super, RT_BYTES_LITERAL("")))
        return false;
    return id_add(conn, scheme_sasl, rt_bytes_of(name));
}

int32_t meta_conn_sasl(struct meta_conn *conn, struct rt_bytes token, struct rt_buf *reply) {
    struct meta_server *server = conn->server;
    const struct meta_server_options *options = &server->options;
    if (!options->sasl_users) return PROTO_ZK_ERR_OK;
    if (!conn->sasl_nonce[0] && !token.size) {
        uint8_t entropy[META_SASL_ENTROPY];
        rt_machine_entropy(server->machine, entropy, sizeof(entropy));
        meta_sasl_challenge(entropy, conn->sasl_nonce, reply);
        return PROTO_ZK_ERR_OK;
    }
    const struct meta_sasl_user *user =
        conn->sasl_nonce[0] ? meta_sasl_check(options->sasl_users, conn->sasl_nonce, token, reply)
                            : NULL;
    conn->sasl_nonce[0] = '\0';
    if (user && sasl_user_add(conn, user->name)) return PROTO_ZK_ERR_OK;
    rt_buf_clear(reply);
    server->stats.auth_failed++;
    if (requires_sasl(options)) return PROTO_ZK_ERR_SESSIONCLOSEDREQUIRESASLAUTH;
    return options->allow_failed_sasl ? PROTO_ZK_ERR_OK : PROTO_ZK_ERR_AUTHFAILED;
}

// WHO AM I: returns schemes and names, without password hashes.

static struct rt_bytes name_of(const struct proto_zk_id *id) {
    if (!rt_bytes_equal(id->scheme, rt_bytes_of(scheme_digest))) return id->id;
    struct rt_bytes name = id->id;
    const uint8_t *colon = memchr(name.data, ':', name.size);
    if (colon) name.size = (size_t)(colon - name.data);
    return name;
}

void meta_conn_who_am_i(struct meta_conn *conn, const struct meta_asked *asked,
                        const struct proto_zk_ids *ids) {
    struct meta_server *server = conn->server;
    size_t count = ids->count;
    struct proto_zk_id *names = rt_arena_zero(&server->arena, count + 1, sizeof(*names));
    for (size_t i = 0; i < count; i++)
        names[i] = (struct proto_zk_id){ids->items[i].scheme, name_of(&ids->items[i])};
    struct proto_zk_reply reply = {
        .header = {asked->xid, (int64_t)meta_server_applied(server), PROTO_ZK_ERR_OK},
        .body.ids = {.items = names, .count = count}};
    meta_conn_reply(conn, asked, &reply);
}
