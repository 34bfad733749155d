#include "broker/listeners/amqp/core/names.h"

#include <assert.h>

#include "broker/names/internal_clients.h"
#include "proto/decimal.h"
#include "runtime/machine.h"
#include "runtime/text/base64.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/hex.h"
#include "runtime/utf8.h"

enum { RANDOM_BYTES = 16, DELETE_CODE = 0x7f };

// VHOSTS

static bool is_word_byte(uint8_t c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == ':';
}

// Whether the text can be the name of a tenant, or of a namespace within one.
static bool is_name_component(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (!is_word_byte(text.data[i]) && text.data[i] != '.' && text.data[i] != '=') return false;
    }
    return !rt_bytes_starts_with(RT_BYTES_LITERAL(".."), text);
}

bool amqp_namespace_is_valid(struct rt_bytes space) {
    return is_name_component(proto_text_take(&space, '/')) && is_name_component(space);
}

static bool alias_next(const char **list, struct rt_bytes *vhost, struct rt_bytes *space) {
    *space = rt_comma_list_next(list);
    bool is_there = space->size > 0;
    *vhost = proto_text_take(space, '=');
    return is_there;
}

rt_err amqp_vhost_settings_check(const struct amqp_settings *settings, struct rt_why *why) {
    struct rt_bytes vhost, space;
    if (!is_name_component(rt_bytes_of(settings->tenant)))
        return rt_why_set(why, RT_EINVAL, "amqpTenant: \"%s\" is not the name of a tenant",
                          settings->tenant);
    for (const char *list = settings->vhosts; alias_next(&list, &vhost, &space);) {
        if (!vhost.size || !amqp_namespace_is_valid(space))
            return rt_why_set(why, RT_EINVAL,
                              "geminga.amqpVhosts: expected VHOST=TENANT/NAMESPACE at \"%.*s\"",
                              AMQP_TEXT(vhost));
    }
    return RT_OK;
}

bool amqp_vhost_namespace(const struct amqp_settings *settings, struct rt_bytes vhost,
                          struct rt_buf *space) {
    struct rt_bytes alias, target;
    if (!vhost.size || vhost.size > AMQP_NAME_MAX) return false;
    for (const char *list = settings->vhosts; alias_next(&list, &alias, &target);) {
        if (!rt_bytes_equal(alias, vhost)) continue;
        vhost = target;
        break;
    }
    if (rt_bytes_equal(vhost, RT_BYTES_LITERAL("/"))) vhost = RT_BYTES_LITERAL("default");
    bool is_whole = amqp_namespace_is_valid(vhost), is_plain = is_whole || is_name_component(vhost);
    if (!is_whole) rt_buf_print(space, "%s/", settings->tenant);
    for (size_t i = 0; i < vhost.size; i++) {
        if (is_plain || is_word_byte(vhost.data[i]))
            rt_buf_append(space, RT_BYTES(&vhost.data[i], 1));
        else
            rt_buf_print(space, "=%02X", vhost.data[i]);
    }
    return true;
}

static void unescape(struct rt_bytes text, uint8_t sign, struct rt_buf *out) {
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        int high = c == sign && i + 2 < text.size ? rt_hex_digit(text.data[i + 1]) : -1;
        int low = high < 0 ? -1 : rt_hex_digit(text.data[i + 2]);
        if (low >= 0) {
            c = (uint8_t)(high * 16 + low);
            i += 2;
        }
        rt_buf_append(out, RT_BYTES(&c, 1));
    }
}

static bool vhost_maps_to(const struct amqp_settings *settings, struct rt_bytes vhost,
                          struct rt_bytes space) {
    struct rt_buf found = {0};
    bool is_equal = amqp_vhost_namespace(settings, vhost, &found) &&
                    rt_bytes_equal(rt_buf_bytes(&found), space);
    rt_buf_fini(&found);
    return is_equal;
}

void amqp_namespace_vhost(const struct amqp_settings *settings, struct rt_bytes space,
                          struct rt_buf *vhost) {
    struct rt_bytes alias, target, local = space;
    struct rt_buf plain = {0};
    for (const char *list = settings->vhosts; alias_next(&list, &alias, &target);) {
        if (rt_bytes_equal(target, space)) return rt_buf_append(vhost, alias);
    }
    if (vhost_maps_to(settings, RT_BYTES_LITERAL("/"), space))
        return rt_buf_append(vhost, RT_BYTES_LITERAL("/"));
    proto_text_take(&local, '/');
    unescape(local, '=', &plain);
    local = rt_buf_bytes(&plain);
    rt_buf_append(vhost, vhost_maps_to(settings, local, space) ? local : space);
    rt_buf_fini(&plain);
}

// QUEUES

// Returns the size of the first character of `rest` if a topic's name may have it unescaped, and
// otherwise 0.
static size_t plain_character_size(struct rt_bytes rest) {
    uint8_t c = rest.data[0];
    if (c <= ' ' || c == DELETE_CODE || c == '/' || c == '%') return 0;
    if (rt_bytes_starts_with(rest, RT_BYTES_LITERAL("-partition-"))) return 0;
    if (rt_bytes_starts_with(rest, RT_BYTES_LITERAL("__transaction"))) return 0;
    return rt_utf8_decode(rest, NULL);
}

void amqp_queue_topic(struct rt_bytes space, struct rt_bytes queue, struct rt_buf *topic) {
    rt_buf_print(topic, "persistent://%.*s/" BROKER_QUEUE_NAME_PREFIX, AMQP_TEXT(space));
    while (queue.size) {
        size_t size = plain_character_size(queue);
        if (size)
            rt_buf_append(topic, RT_BYTES(queue.data, size));
        else
            rt_buf_print(topic, "%%%02X", queue.data[0]);
        queue = rt_bytes_skip(queue, size ? size : 1);
    }
}

void amqp_topic_queue(struct rt_bytes local, struct rt_buf *queue) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX);
    if (rt_bytes_starts_with(local, prefix))
        unescape(rt_bytes_skip(local, prefix.size), '%', queue);
}

struct rt_bytes amqp_name_strip(struct rt_bytes name, struct amqp_name *room) {
    assert(name.size <= AMQP_NAME_MAX);
    room->size = 0;
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] != '\r' && name.data[i] != '\n') room->data[room->size++] = name.data[i];
    }
    return RT_BYTES(room->data, room->size);
}

struct rt_bytes amqp_name_generate(struct rt_machine *machine, const char *prefix,
                                   struct amqp_name *room) {
    uint8_t secret[RANDOM_BYTES];
    struct rt_buf text = {0};
    rt_machine_entropy(machine, secret, sizeof(secret));
    rt_buf_append(&text, rt_bytes_of(prefix));
    rt_base64_encode_url(RT_BYTES(secret, sizeof(secret)), &text);
    struct rt_bytes name = amqp_name_strip(rt_buf_bytes(&text), room);
    rt_buf_fini(&text);
    return name;
}
