#include "meta/server/node/admin_rights.h"

#include <string.h>

#include "meta/server/tree/acl.h"
#include "runtime/digest/password_hash.h"
#include "runtime/text_file.h"

static const struct meta_admin_refusal allowed = {0, NULL};

static bool has_super_user(const struct meta_node *node) {
    const struct meta_zoo_values *values = &node->options.config->values;
    return values->super_digest[0] || values->x509_super_user[0];
}

static bool is_trusted(const struct meta_node *node, const struct rt_http_request *request,
                       enum meta_admin_need need) {
    if (!rt_http_is_local(request)) return false;
    return need != META_ADMIN_MEMBERS || !has_super_user(node);
}

// Returns USER:PASSWORD of "digest USER:PASSWORD". Other schemes are not accepted.
static bool credentials_find(const struct rt_http_request *request, struct rt_bytes *credentials) {
    static const char scheme[] = "digest ";
    const char *header = rt_http_header(request, "Authorization");
    if (!header || strncmp(header, scheme, strlen(scheme)) != 0) return false;
    *credentials = rt_bytes_of(header + strlen(scheme));
    return memchr(credentials->data, ':', credentials->size) != NULL;
}

enum { TOKEN_SIZE_MIN = 16, TOKEN_SIZE_MAX = 1024, TOKEN_FILE_SIZE_MAX = 64 << 10 };

// Returns the token without the end of its line; empty: there is none. Blocks for a small file.
static struct rt_bytes token_read(const struct meta_node *node, char memory[TOKEN_SIZE_MAX]) {
    const char *path = node->options.config->values.admin_token_file;
    struct rt_buf text = {0};
    size_t size = 0;
    if (path[0] && !rt_text_file_read_now(node->machine, path, TOKEN_FILE_SIZE_MAX, &text, NULL)) {
        size = text.size < TOKEN_SIZE_MAX ? text.size : TOKEN_SIZE_MAX;
        memcpy(memory, text.data, size);
    }
    rt_buf_fini(&text);
    while (size && (uint8_t)memory[size - 1] <= ' ') size--;
    return RT_BYTES(memory, size);
}

static bool has_token(const struct meta_node *node, const struct rt_http_request *request) {
    static const char scheme[] = "Bearer ";
    char memory[TOKEN_SIZE_MAX];
    const char *header = rt_http_header(request, "Authorization");
    if (!header || strncmp(header, scheme, strlen(scheme)) != 0) return false;
    struct rt_bytes given = rt_bytes_of(header + strlen(scheme)), token = token_read(node, memory);
    return token.size >= TOKEN_SIZE_MIN && rt_secret_equal(given, token);
}

static bool may_write_config(const struct meta_node *node, struct rt_bytes credentials,
                             struct rt_arena *arena) {
    const struct meta_zoo_values *values = &node->options.config->values;
    if (values->skip_acl) return true;
    if (!values->digest_enabled) return false;
    struct rt_bytes id = meta_digest_id(values->digest_algorithm, credentials, arena);
    if (values->super_digest[0] && rt_bytes_equal(id, rt_bytes_of(values->super_digest)))
        return true;
    const struct meta_znode *config = meta_store_find_now(meta_replica_store(node->replica),
                                                          RT_BYTES_LITERAL("/zookeeper/config"));
    const struct proto_zk_id item = {RT_BYTES_LITERAL("digest"), id};
    const struct proto_zk_ids ids = {.items = &item, .count = 1};
    return config &&
           (config->acl.size == 0 || meta_acl_allows(config->acl, PROTO_ZK_PERM_WRITE, &ids));
}

struct meta_admin_refusal meta_admin_check(struct meta_node *node, struct rt_http_request *request,
                                           enum meta_admin_need need) {
    struct rt_bytes credentials;
    if (need == META_ADMIN_STATS || is_trusted(node, request, need)) return allowed;
    if (has_token(node, request)) return allowed;
    if (!rt_http_header(request, "Authorization"))
        return (struct meta_admin_refusal){401, "Auth info is missing for the command"};
    if (!credentials_find(request, &credentials))
        return (struct meta_admin_refusal){401, "Not authenticated"};
    if (!may_write_config(node, credentials, rt_http_arena(request)))
        return (struct meta_admin_refusal){403, "Not authorized"};
    if (need == META_ADMIN_MEMBERS && !node->options.config->values.reconfig_enabled)
        return (struct meta_admin_refusal){403, "reconfigEnabled is false"};
    return allowed;
}

bool meta_admin_allows(struct meta_node *node, struct rt_http_request *request,
                       enum meta_admin_need need) {
    struct meta_admin_refusal refusal = meta_admin_check(node, request, need);
    if (!refusal.status) return true;
    rt_http_reply_reason(request, refusal.status, refusal.reason);
    return false;
}
