#include "broker/service/identity/sasl.h"

#include "proto/decimal.h"

bool broker_sasl_name_unescape(struct rt_bytes *name, struct rt_arena *arena) {
    uint8_t *plain = rt_arena_alloc(arena, name->size + 1);
    size_t size = 0;
    while (name->size) {
        if (name->data[0] != '=') {
            plain[size++] = name->data[0];
            *name = rt_bytes_skip(*name, 1);
        } else if (rt_bytes_strip(name, "=2C")) {
            plain[size++] = ',';
        } else if (rt_bytes_strip(name, "=3D")) {
            plain[size++] = '=';
        } else {
            return false;
        }
    }
    *name = RT_BYTES(plain, size);
    return true;
}

bool broker_sasl_plain_read(struct rt_bytes message, struct broker_login *login) {
    const size_t size = message.size;
    const struct rt_bytes acts_as = proto_text_take(&message, '\0');
    login->user = proto_text_take(&message, '\0');
    login->password = message;
    bool has_separators = acts_as.size + login->user.size + message.size + 2 == size;
    return has_separators && (!acts_as.size || rt_bytes_equal(acts_as, login->user));
}

bool broker_sasl_external_read(struct rt_bytes message, struct broker_login *login) {
    (void)message;
    login->method = RT_BYTES_LITERAL("tls");
    login->user = rt_bytes_of(login->certificate ? login->certificate : "");
    return login->user.size > 0;
}

struct rt_bytes broker_sasl_bearer_value(struct rt_bytes message, const char *prefix) {
    while (message.size) {
        struct rt_bytes pair = proto_text_take(&message, '\1');
        if (rt_bytes_strip(&pair, prefix)) return pair;
    }
    return message;
}

// An authorization id with a stray "=" was not escaped by its client, and is taken literally.
bool broker_sasl_bearer_read(struct rt_bytes message, struct rt_arena *arena,
                             struct broker_login *login) {
    if (!rt_bytes_strip(&message, "n,")) return false;
    struct rt_bytes role = proto_text_take(&message, ',');
    if (role.size && !rt_bytes_strip(&role, "a=")) return false;
    login->wanted_role = role;
    if (broker_sasl_name_unescape(&role, arena)) login->wanted_role = role;
    login->method = RT_BYTES_LITERAL("token");
    login->data = broker_sasl_bearer_value(message, "auth=");
    bool is_bearer =
        rt_bytes_strip(&login->data, "Bearer ") || rt_bytes_strip(&login->data, "bearer ");
    return is_bearer && login->data.size > 0;
}
