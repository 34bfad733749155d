#include "broker/topic/pulsar_form.h"

#include <assert.h>

#include "broker/forms/to_pulsar.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

// The cache takes at most 1/BUDGET_SHARE of the memory budget.
enum { SLOTS = 1024, KEPT_MS = 200, KEPT_BYTES_MAX = 16 << 20, BUDGET_SHARE = 64 };
enum { BYTES_BETWEEN_PAUSES = 16 << 20 };

// A cached conversion. The checksum tells an entry from its compacted copy at the same position.
struct conversion {
    struct proto_ml_position position;
    uint32_t checksum;
    struct rt_slice result;
};

// Made when a loop converts its first entry.
struct converter {
    struct broker_common common;
    struct broker_form_scratch scratch;
    struct rt_buf output;
    struct rt_timer expiry;
    size_t kept_bytes;
    size_t made_bytes;  // before compression, since the last pause
    struct conversion slots[SLOTS];
};

// THE CONVERTER

static void conversion_cache_clear(struct converter *self) {
    for (size_t i = 0; self->kept_bytes && i < SLOTS; i++) rt_slice_drop(&self->slots[i].result);
    self->kept_bytes = 0;
}

static void on_cache_expired(struct rt_timer *timer) {
    struct converter *self = rt_container_of(timer, struct converter, expiry);
    conversion_cache_clear(self);
    broker_form_scratch_fini(&self->scratch);
    rt_buf_fini(&self->output);
}

static void on_loop_stop(struct broker_common *common) {
    struct converter *self = rt_container_of(common, struct converter, common);
    rt_timer_cancel(&self->expiry);
    on_cache_expired(&self->expiry);
    rt_free(self);
}

static const struct broker_feature_kind converter_kind = {.name = "pulsar_form",
                                                          .on_loop_stop = on_loop_stop};

// Returns the loop's converter, creating it if needed. While `topics` is closing, a new converter
// is not registered, so the caller has to stop it.
static struct converter *converter_get(struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &converter_kind);
    if (common) return rt_container_of(common, struct converter, common);
    struct converter *self = RT_NEW(struct converter);
    rt_timer_init(&self->expiry, topics->loop, on_cache_expired, "broker.pulsar_form");
    if (!topics->is_closing) broker_common_add(topics, &self->common, &converter_kind);
    return self;
}

// CONVERTING

static struct rt_slice entry_convert(struct converter *self, const struct broker_topic *topic,
                                     const struct managed_entry *entry, enum broker_form_use use,
                                     const struct proto_pulsar_entry *parts) {
    const struct broker_pulsar_options options = {
        .size_max = topic->topics->spaces.settings.message_size_max,
        .partition = rt_bytes_of(topic->full),
        .is_exact = use != BROKER_FOR_CONSUMER,
        .keeps_compressed = use != BROKER_FOR_CONSUMER,
        .adds_mark = use == BROKER_FOR_OWN_LOG};
    if (!rt_timer_is_armed(&self->expiry)) rt_timer_after(&self->expiry, KEPT_MS * RT_NS_PER_MS);
    rt_buf_clear(&self->output);
    rt_err err = broker_form_to_pulsar(&self->scratch, parts, &options, &self->output);
    self->made_bytes += self->scratch.built.size;
    if (self->output.size > options.size_max + PROTO_PULSAR_FRAME_PADDING)
        rt_log_warn("broker", BROKER_FORM_TOO_LARGE_TEXT " topic=%s entry=%lld:%lld", topic->full,
                    (long long)entry->position.ledger, (long long)entry->position.entry);
    if (!err)
        return rt_slice_copy(rt_loop_slabs(topic->loop), &rt_loop_machine(topic->loop)->budget,
                             rt_buf_bytes(&self->output));
    rt_log_warn("broker", BROKER_FORM_DAMAGED_TEXT " topic=%s entry=%lld:%lld", topic->full,
                (long long)entry->position.ledger, (long long)entry->position.entry);
    return rt_slice_hold(entry->payload);
}

static struct rt_slice entry_convert_cached(struct converter *self,
                                            const struct broker_topic *topic,
                                            const struct managed_entry *entry,
                                            const struct proto_pulsar_entry *parts) {
    enum { LEDGER_STRIDE = 101 };  // more than the entries of one read
    struct proto_ml_position at = entry->position;
    struct conversion *slot =
        &self->slots[((uint64_t)at.ledger * LEDGER_STRIDE + (uint64_t)at.entry) % SLOTS];
    if (slot->result.size && slot->position.ledger == at.ledger &&
        slot->position.entry == at.entry && slot->checksum == parts->checksum)
        return rt_slice_hold(slot->result);
    struct rt_slice result = entry_convert(self, topic, entry, BROKER_FOR_CONSUMER, parts);
    size_t share = rt_loop_machine(topic->loop)->budget.limit_bytes / BUDGET_SHARE;
    if (self->kept_bytes > KEPT_BYTES_MAX || self->kept_bytes > share) conversion_cache_clear(self);
    if (slot->result.size) self->kept_bytes -= rt_slab_charge_size(slot->result.size);
    rt_slice_drop(&slot->result);
    *slot = (struct conversion){at, parts->checksum, rt_slice_hold(result)};
    self->kept_bytes += rt_slab_charge_size(result.size);
    return result;
}

struct rt_slice broker_pulsar_form_hold(const struct broker_topic *topic,
                                        const struct managed_entry *entry, enum broker_form_use use,
                                        struct broker_entry_facts *facts) {
    if (!facts->needs_conversion) return rt_slice_hold(entry->payload);
    struct converter *self = converter_get(topic->topics);
    bool is_shared = use == BROKER_FOR_CONSUMER && HASH_COUNT(topic->subscriptions) > 1;
    struct rt_slice result = is_shared ? entry_convert_cached(self, topic, entry, &facts->parts)
                                       : entry_convert(self, topic, entry, use, &facts->parts);
    if (topic->topics->is_closing) on_loop_stop(&self->common);
    rt_err err = broker_entry_facts(rt_slice_bytes(result), facts);
    assert(!err);
    return result;
}

uint64_t broker_pulsar_form_pause_ns(const struct broker_topic *topic) {
    struct broker_common *common = broker_common_of(topic->topics, &converter_kind);
    struct converter *self = common ? rt_container_of(common, struct converter, common) : NULL;
    if (!self || self->made_bytes < BYTES_BETWEEN_PAUSES) return 0;
    self->made_bytes = 0;
    return RT_NS_PER_MS;
}
