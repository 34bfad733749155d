#include "broker/http/search/query.h"

#include <string.h>

#include "broker/topic/place.h"
#include "runtime/text/base64.h"

enum { BOUND_PARTS = 3, FILTER_WORK_MAX = 1 << 22 };

bool search_bound_parse(struct rt_bytes text, struct search_bound *bound) {
    int64_t parts[BOUND_PARTS] = {0};
    size_t part = 0;
    bool has_digit = false;
    for (size_t i = 0; i < text.size; i++) {
        int digit = text.data[i] - '0';
        if (text.data[i] == ':' && has_digit && part + 1 < BOUND_PARTS) {
            part++;
            has_digit = false;
            continue;
        }
        if (digit < 0 || digit > 9 || parts[part] >= INT64_MAX / 10) return false;
        parts[part] = parts[part] * 10 + digit;
        has_digit = true;
    }
    *bound = (struct search_bound){{parts[0], parts[1]}, (uint32_t)parts[2]};
    return has_digit && part > 0 && parts[2] <= INT32_MAX;
}

int search_bound_compare(struct search_bound a, struct search_bound b) {
    int order = broker_position_compare(a.position, b.position);
    return order ? order : (a.index > b.index) - (a.index < b.index);
}

struct search_bound search_bound_behind(struct proto_ml_position position) {
    if (position.ledger < 0) return (struct search_bound){0};
    return (struct search_bound){.position = {position.ledger, position.entry + 1}};
}

struct rt_bytes search_message_key(const struct broker_entry_message *message,
                                   struct rt_buf *scratch) {
    rt_buf_clear(scratch);
    if (!message->is_base64 || rt_base64_decode(message->key, scratch)) return message->key;
    return rt_buf_bytes(scratch);
}

// Returns whether the message has this key. A binary key also matches its Base64, because users
// cannot type it.
static bool key_matches(struct rt_bytes key, const struct broker_entry_message *message) {
    if (rt_bytes_equal(key, message->key)) return true;
    if (!message->is_base64) return false;
    struct rt_buf scratch = {0};
    bool matches = rt_bytes_equal(key, search_message_key(message, &scratch));
    rt_buf_fini(&scratch);
    return matches;
}

enum search_verdict search_metadata_judge(const struct search_query *query,
                                          const struct broker_entry_message *message,
                                          struct rt_bytes producer, uint64_t *work) {
    if (query->key.size && !key_matches(query->key, message)) return SEARCH_DIFFERS;
    if (!query->filter) return SEARCH_MATCHES;
    int64_t left = FILTER_WORK_MAX;
    bool matches = filter_expression_matches(query->filter, message, producer, &left);
    *work += (uint64_t)(FILTER_WORK_MAX - left);
    if (left < 0) return SEARCH_TOO_COSTLY;
    return matches ? SEARCH_MATCHES : SEARCH_DIFFERS;
}

bool search_payload_matches(const struct search_query *query, struct rt_bytes payload) {
    if (!query->text.size) return true;
    return payload.size && memmem(payload.data, payload.size, query->text.data, query->text.size);
}
