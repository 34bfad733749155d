#include "broker/names/staging_topics.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/names/former_standby.h"
#include "runtime/text/hex.h"
#include "runtime/text/suffix.h"

#define UNPARTITIONED "all"

enum { TAG_DIGITS = 16, PARTITION_DIGITS_MAX = 6 };

static void sibling_name(const struct broker_name *name, struct rt_bytes local,
                         struct rt_buf *full) {
    rt_buf_append(full, RT_BYTES(name->full.data, name->full.size - name->local.size));
    rt_buf_append(full, local);
}

// Whether clients may use the target. The broker writes to it with its own rights, so this check
// keeps clients out of system topics.
static bool is_client_topic(const struct broker_name *staging, struct rt_bytes local) {
    struct rt_buf full = {0};
    struct broker_name target;
    if (!local.size) return false;
    sibling_name(staging, local, &full);
    bool may = !broker_name_parse(rt_buf_bytes(&full), &target) && target.partition < 0 &&
               !broker_name_is_system(&target);
    rt_buf_fini(&full);
    return may;
}

// DELAYED MESSAGES

// Removes the last dot and what follows it, and returns the latter, or an empty text if there is no
// dot.
static struct rt_bytes last_segment_pop(struct rt_bytes *text) {
    size_t at = text->size;
    while (at && text->data[at - 1] != '.') at--;
    if (!at) return RT_BYTES(NULL, 0);
    const struct rt_bytes part = rt_bytes_skip(*text, at);
    text->size = at - 1;
    return part;
}

static bool is_partition_number(struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
    }
    return text.size && text.size <= PARTITION_DIGITS_MAX &&
           (text.data[0] != '0' || text.size == 1);
}

// `local` begins with the prefix. `partition` is empty for a topic without partitions.
static bool delays_topic_name_split(const struct broker_name *name, struct rt_bytes local,
                                    struct rt_bytes *topic, struct rt_bytes *partition) {
    uint64_t value;
    *topic = rt_bytes_skip(local, strlen(BROKER_DELAYS_PREFIX));
    const struct rt_bytes tag = last_segment_pop(topic);
    *partition = last_segment_pop(topic);
    if (rt_bytes_equal(*partition, RT_BYTES_LITERAL(UNPARTITIONED)))
        partition->size = 0;
    else if (!is_partition_number(*partition))
        return false;
    return name->is_persistent && tag.size == TAG_DIGITS &&
           rt_hex_read_lower((const char *)tag.data, TAG_DIGITS, &value) &&
           !rt_bytes_starts_with(*topic, RT_BYTES_LITERAL(BROKER_HALF_PREFIX)) &&
           !rt_bytes_starts_with(*topic, RT_BYTES_LITERAL(BROKER_DELAYS_PREFIX)) &&
           is_client_topic(name, *topic);
}

static enum broker_half_role delays_role_of(const struct broker_name *name) {
    struct rt_bytes local = name->local, topic, partition;
    const bool is_unsent = rt_bytes_ends_with(local, BROKER_UNSENT_SUFFIX);
    if (is_unsent) local.size -= strlen(BROKER_UNSENT_SUFFIX);
    if (!delays_topic_name_split(name, local, &topic, &partition)) return BROKER_HALF_NONE;
    return is_unsent ? BROKER_HALF_UNSENT_DELAYS : BROKER_HALF_DELAYS;
}

void broker_delays_staging_name(const struct broker_name *target, uint64_t tag,
                                struct rt_buf *full) {
    sibling_name(target, RT_BYTES_LITERAL(BROKER_DELAYS_PREFIX), full);
    rt_buf_append(full, broker_name_base_local(target));
    if (target->partition < 0)
        rt_buf_print(full, "." UNPARTITIONED);
    else
        rt_buf_print(full, ".%" PRId32, target->partition);
    rt_buf_print(full, ".%016" PRIx64, tag);
}

void broker_delays_target_name(const struct broker_name *staging, struct rt_buf *full) {
    struct rt_bytes topic, partition;
    const bool is_valid = delays_topic_name_split(staging, staging->local, &topic, &partition);
    assert(is_valid);
    sibling_name(staging, topic, full);
    if (partition.size) rt_buf_append(full, RT_BYTES_LITERAL("-partition-"));
    rt_buf_append(full, partition);
}

// ALL STAGING TOPICS

enum broker_half_role broker_half_role_of(const struct broker_name *name, struct rt_bytes *target) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(BROKER_HALF_PREFIX);
    const struct rt_bytes suffix = RT_BYTES_LITERAL(BROKER_HALF_LETTERS_SUFFIX);
    if (rt_bytes_starts_with(name->local, RT_BYTES_LITERAL(BROKER_DELAYS_PREFIX)))
        return delays_role_of(name);
    if (!rt_bytes_starts_with(name->local, prefix)) return BROKER_HALF_NONE;
    struct rt_bytes rest = rt_bytes_skip(name->local, prefix.size);
    const uint8_t *dot = memchr(rest.data, '.', rest.size);
    if (!dot || dot == rest.data || !name->is_persistent) return BROKER_HALF_INVALID;
    rest = rt_bytes_skip(rest, (size_t)(dot - rest.data) + 1);
    bool has_suffix = rest.size >= suffix.size &&
                      rt_bytes_equal(rt_bytes_skip(rest, rest.size - suffix.size), suffix);
    if (has_suffix) rest.size -= suffix.size;
    if (rt_bytes_starts_with(rest, RT_BYTES_LITERAL("__")) || !is_client_topic(name, rest))
        return BROKER_HALF_INVALID;
    if (target) *target = rest;
    return has_suffix ? BROKER_HALF_LETTERS : BROKER_HALF_STAGING;
}

bool broker_half_target(const struct broker_name *name, struct rt_buf *full) {
    struct rt_bytes local = {0};
    enum broker_half_role role = broker_half_role_of(name, &local);
    if (role != BROKER_HALF_STAGING && role != BROKER_HALF_LETTERS) return false;
    sibling_name(name, local, full);
    return true;
}
