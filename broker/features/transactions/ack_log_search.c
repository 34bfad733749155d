#include "broker/features/transactions/ack_log_search.h"

#include <string.h>

#include "broker/records/properties.h"
#include "broker/storage/log/pages/pages.h"

// NAMES

bool broker_ack_log_is_ambiguous(const struct broker_topic *topic, const char *subscription) {
    struct rt_bytes local = topic->name.local;
    return strchr(subscription, '-') || (local.size && memchr(local.data, '-', local.size));
}

static void escaped_append(struct rt_buf *out, struct rt_bytes text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '-' || text.data[i] == '.')
            rt_buf_print(out, text.data[i] == '-' ? ".h" : ".d");
        else
            rt_buf_append(out, RT_BYTES(text.data + i, 1));
    }
}

void broker_ack_log_name(const struct broker_topic *topic, const char *subscription,
                         bool is_separate, struct rt_buf *out) {
    struct broker_name name = topic->name;
    struct rt_buf local = {0};
    if (is_separate) {
        escaped_append(&local, name.local);
        rt_buf_print(&local, ".s");
        escaped_append(&local, rt_bytes_of(subscription));
    } else {
        rt_buf_print(&local, "%.*s-%s", (int)name.local.size, (const char *)name.local.data,
                     subscription);
    }
    rt_buf_print(&local, "__transaction_pending_ack");
    name.local = rt_buf_bytes(&local);
    broker_name_to_managed_ledger(&name, out);
    rt_buf_fini(&local);
}

// SEARCHING

// Returns the topic that the log records as its owner. Empty if there is none, or if the record is
// damaged; opening the log reports the damage.
static struct rt_bytes claiming_topic_of(struct rt_bytes stored, struct rt_arena *arena) {
    struct broker_log_record record;
    if (broker_record_decode(stored, arena, &record)) return (struct rt_bytes){0};
    return broker_record_property(&record.info, BROKER_ACK_LOG_CLAIM_KEY);
}

static void log_record_read(struct broker_ack_log_search *self, bool is_separate,
                            meta_record_done_fn *done) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/");
    broker_ack_log_name(self->topic, self->subscription, is_separate, &path);
    meta_record_read(self->topic->topics->storage->context.records, &self->op,
                     rt_arena_copy(&self->arena, rt_buf_bytes(&path)), &self->arena, NULL, done);
    rt_buf_fini(&path);
}

static void search_end(struct broker_ack_log_search *self, rt_err err) {
    rt_arena_fini(&self->arena);
    self->done(self, err == RT_ENOTFOUND ? RT_OK : err);
}

static void on_separate_log_read(struct meta_record_op *op, rt_err err) {
    struct broker_ack_log_search *self = rt_container_of(op, struct broker_ack_log_search, op);
    if (!err) self->exists = self->is_separate = true;
    search_end(self, err);
}

static void on_shared_log_read(struct meta_record_op *op, rt_err err) {
    struct broker_ack_log_search *self = rt_container_of(op, struct broker_ack_log_search, op);
    self->exists = !err;
    if ((err && err != RT_ENOTFOUND) ||
        !broker_ack_log_is_ambiguous(self->topic, self->subscription))
        return search_end(self, err);
    struct rt_bytes claim = err ? (struct rt_bytes){0} : claiming_topic_of(op->data, &self->arena);
    if (claim.size && rt_bytes_equal(claim, self->topic->name.local))
        return search_end(self, RT_OK);
    self->has_unclaimed = self->exists && !claim.size && self->avoids_unclaimed;
    self->is_separate = claim.size || self->has_unclaimed;
    if (self->is_separate) self->exists = false;
    log_record_read(self, true, on_separate_log_read);
}

void broker_ack_log_search(struct broker_ack_log_search *search) {
    search->exists = search->is_separate = search->has_unclaimed = false;
    search->arena = (struct rt_arena){0};
    log_record_read(search, false, on_shared_log_read);
}
