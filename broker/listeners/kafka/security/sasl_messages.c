#include "broker/listeners/kafka/security/sasl_messages.h"

struct rt_bytes kafka_sasl_cut(struct rt_bytes *text, char separator) {
    const uint8_t *end = text->size ? memchr(text->data, separator, text->size) : NULL;
    struct rt_bytes head = {text->data, end ? (size_t)(end - text->data) : text->size};
    *text = rt_bytes_skip(*text, head.size + 1);
    return head;
}

bool kafka_sasl_strip(struct rt_bytes *text, const char *prefix) {
    if (!rt_bytes_starts_with(*text, rt_bytes_of(prefix))) return false;
    *text = rt_bytes_skip(*text, strlen(prefix));
    return true;
}

void kafka_sasl_user_split(struct rt_bytes name, struct kafka_sasl_claim *claim) {
    struct rt_bytes rest = name;
    struct rt_bytes tenant = kafka_sasl_cut(&rest, '/');
    struct rt_bytes space = kafka_sasl_cut(&rest, '/');
    claim->space = RT_BYTES(name.data, space.size ? tenant.size + 1 + space.size : 0);
    claim->user = space.size ? rest : name;
}

bool kafka_sasl_plain_parse(struct rt_bytes message, struct kafka_sasl_claim *claim) {
    struct rt_bytes acts_as = kafka_sasl_cut(&message, '\0');
    struct rt_bytes name = kafka_sasl_cut(&message, '\0');
    if (!name.size || !message.size || memchr(message.data, '\0', message.size)) return false;
    *claim = (struct kafka_sasl_claim){.secret = message};
    kafka_sasl_user_split(name, claim);
    if (kafka_sasl_strip(&claim->secret, "token:")) claim->user.size = 0;
    return claim->secret.size && (!acts_as.size || rt_bytes_equal(acts_as, name));
}

bool kafka_sasl_bearer_parse(struct rt_bytes message, struct kafka_sasl_claim *claim) {
    if (!kafka_sasl_strip(&message, "n,")) return false;
    *claim = (struct kafka_sasl_claim){.wanted_role = kafka_sasl_cut(&message, ',')};
    if (claim->wanted_role.size && !kafka_sasl_strip(&claim->wanted_role, "a=")) return false;
    while (message.size) {
        struct rt_bytes pair = kafka_sasl_cut(&message, '\1');
        if (kafka_sasl_strip(&pair, "auth=Bearer ") || kafka_sasl_strip(&pair, "auth=bearer "))
            claim->secret = pair;
        else if (kafka_sasl_strip(&pair, "namespace="))
            claim->space = pair;
    }
    return claim->secret.size > 0;
}
