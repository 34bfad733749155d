#include "bookie/server/protocol/shard_rule.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "proto/decimal.h"

#define NAME "geminga-shards-"
#define FORMAT NAME "1"

unsigned bookie_shard_count(const struct bookie_shard_rule *rule) {
    return rule->step_count ? rule->steps[rule->step_count - 1].shards : 1;
}

// Uses Fibonacci hashing, which spreads consecutive ids evenly, and also every second or third id
// (a topic's ledgers, with its cursors' ledgers in between). Stored data depends on this function.
unsigned bookie_shard_of(const struct bookie_shard_rule *rule, int64_t ledger) {
    uint64_t hash = (uint64_t)ledger * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    for (unsigned i = rule->step_count; i-- > 0;) {
        if (ledger >= rule->steps[i].from) return (unsigned)(hash * rule->steps[i].shards >> 32);
    }
    return 0;
}

void bookie_shard_rule_grow(struct bookie_shard_rule *rule, int64_t from, unsigned shards) {
    assert(from >= 0);
    assert(shards > bookie_shard_count(rule) && shards <= BOOKIE_SHARDS_MAX);
    while (rule->step_count && rule->steps[rule->step_count - 1].from >= from) rule->step_count--;
    rule->steps[rule->step_count++] = (struct bookie_shard_step){from, shards};
}

bool bookie_shard_rule_equal(const struct bookie_shard_rule *a, const struct bookie_shard_rule *b) {
    bool is_equal = a->step_count == b->step_count;
    for (unsigned i = 0; is_equal && i < a->step_count; i++)
        is_equal = a->steps[i].from == b->steps[i].from && a->steps[i].shards == b->steps[i].shards;
    return is_equal;
}

void bookie_shard_rule_encode(const struct bookie_shard_rule *rule, struct rt_buf *out) {
    if (!rule->step_count) return;
    rt_buf_print(out, FORMAT);
    for (unsigned i = 0; i < rule->step_count; i++)
        rt_buf_print(out, " %" PRId64 ":%u", rule->steps[i].from, rule->steps[i].shards);
    rt_buf_print(out, "\n");
}

static bool step_decode(struct rt_bytes word, struct bookie_shard_rule *rule) {
    int64_t from = 0, shards = 0;
    int64_t last_from = rule->step_count ? rule->steps[rule->step_count - 1].from : -1;
    if (!proto_decimal_read(proto_text_take(&word, ':'), &from) || from <= last_from) return false;
    if (!proto_decimal_read(word, &shards)) return false;
    if (shards <= bookie_shard_count(rule) || shards > BOOKIE_SHARDS_MAX) return false;
    bookie_shard_rule_grow(rule, from, (unsigned)shards);
    return true;
}

rt_err bookie_shard_rule_decode(struct rt_bytes *text, struct bookie_shard_rule *rule) {
    *rule = (struct bookie_shard_rule){0};
    if (text->size < strlen(NAME) || memcmp(text->data, NAME, strlen(NAME)) != 0) return RT_OK;
    if (!memchr(text->data, '\n', text->size)) return RT_EPROTO;
    struct rt_bytes line = proto_text_take(text, '\n');
    if (!rt_bytes_equal(proto_text_take(&line, ' '), RT_BYTES_LITERAL(FORMAT)))
        return RT_EUNSUPPORTED;
    do {
        if (!step_decode(proto_text_take(&line, ' '), rule)) return RT_EPROTO;
    } while (line.size);
    return RT_OK;
}
