#include "broker/features/queues/scheduled/binding.h"

#include "broker/names/staging_topics.h"
#include "proto/decimal.h"

// The property holds two ids, "OWN TARGET": the staging topic's and its target's. A restore or a
// copy of the metadata changes both, so the target's id is valid only while the staging topic's
// still matches.
#define PROPERTY "geminga.delayTarget"

enum { CLOCKS_MS = 2000 };  // between the configuration store and the local one

// Returns the stored id of the target, or empty bytes if the staging topic is not bound.
static struct rt_bytes stored_target_id(const struct binding *self) {
    const struct rt_bytes value = managed_ledger_property(self->topic->log, PROPERTY);
    const struct rt_bytes own = rt_bytes_of(self->own_id);
    if (value.size <= own.size || !rt_bytes_starts_with(value, own) || value.data[own.size] != ' ')
        return RT_BYTES(NULL, 0);
    return rt_bytes_skip(value, own.size + 1);
}

// A write fails only if the topic is lost or closing.
static void on_property_written(struct managed_op *op, rt_err err) {
    struct binding *self = rt_container_of(op, struct binding, op);
    self->is_writing = false;
    if (!err) binding_resolve(self);
    broker_topic_drop(self->topic);
}

static void property_write(struct binding *self, const char *id) {
    rt_buf_clear(&self->value);
    rt_buf_print(&self->value, "%s %s", self->own_id, id);
    self->is_writing = true;
    broker_topic_hold(self->topic);
    managed_ledger_set_property(self->topic->log, &self->op, RT_BYTES_LITERAL(PROPERTY),
                                rt_buf_bytes(&self->value), on_property_written);
}

// Returns the creation time in a record's id, or 0 if it has none.
static int64_t created_ms_of(struct rt_bytes id) {
    int64_t made_ms;
    return rt_bytes_strip(&id, "made-") && proto_decimal_read(id, &made_ms) ? made_ms : 0;
}

// Returns whether the target's log has outlived the record of its partitioned topic. Deleting a
// topic removes its partitions' logs, and a recreated topic gets its logs after its record. So a
// log older than the record means that only the record was lost or recreated, as with a new
// configuration store.
static bool log_predates_partition_record(const struct binding *self, const char *log_id) {
    const int64_t made_ms = created_ms_of(rt_bytes_of(log_id));
    return !self->found_id.size || made_ms <= created_ms_of(rt_bytes_of(self->own_id)) ||
           made_ms + CLOCKS_MS < created_ms_of(rt_buf_bytes(&self->found_id));
}

static void on_target_log_id_read(void *owner, rt_err err, const char *id) {
    struct binding *self = owner;
    self->query = NULL;
    if (err == RT_ENOTFOUND || (!err && !log_predates_partition_record(self, id))) {
        self->state = BINDING_GONE;
    } else if (!err && self->found_id.size) {
        self->state = BINDING_UNKNOWN;
        rt_free(self->target_id);
        self->target_id = NULL;
        property_write(self, (const char *)self->found_id.data);
    } else if (!err) {
        self->state = BINDING_MISSING;
    }
    self->changed(self);
}

static void on_target_id_read(void *owner, rt_err err, const char *id) {
    struct binding *self = owner;
    const struct rt_bytes stored = stored_target_id(self);
    self->query = NULL;
    if (!err && !stored.size) return property_write(self, id);
    if (err ? err == RT_ENOTFOUND && stored.size : !rt_bytes_equal(stored, rt_bytes_of(id))) {
        rt_buf_clear(&self->found_id);
        if (!err) rt_buf_print(&self->found_id, "%s", id);
        self->query = queue_log_id_query_start(self->topic->topics, rt_buf_bytes(&self->target),
                                               on_target_log_id_read, self);
        return;
    }
    if (!err || err == RT_ENOTFOUND) self->state = err ? BINDING_MISSING : BINDING_BOUND;
    if (self->state == BINDING_BOUND && !self->target_id) self->target_id = rt_strdup(id);
    self->changed(self);
}

static void on_own_id_read(void *owner, rt_err err, const char *id) {
    struct binding *self = owner;
    self->query = NULL;
    if (err) return self->changed(self);
    self->own_id = rt_strdup(id);
    binding_resolve(self);
}

// Ends the check for a running deletion of the empty target, which may have missed this new staging
// topic.
static void on_deletion_checked(void *owner, rt_err err, const char *id) {
    struct binding *self = owner;
    (void)id;
    self->query = NULL;
    if (err != RT_ENOTFOUND) return self->changed(self);
    self->has_seen_no_deletion = true;
    binding_resolve(self);
}

void binding_resolve(struct binding *binding) {
    struct broker_topic *topic = binding->topic;
    if (binding->query || binding->is_writing || binding->is_closed ||
        binding->state == BINDING_GONE)
        return;
    const struct rt_bytes target = rt_buf_bytes(&binding->target);
    if (!binding->own_id)
        binding->query =
            queue_id_query_start(topic->topics, topic->name.full, on_own_id_read, binding);
    else if (!binding->has_seen_no_deletion && !stored_target_id(binding).size)
        binding->query =
            queue_deletion_query_start(topic->topics, target, on_deletion_checked, binding);
    else
        binding->query = queue_id_query_start(topic->topics, target, on_target_id_read, binding);
}

void binding_init(struct binding *binding, struct broker_topic *topic) {
    binding->topic = topic;
    broker_delays_target_name(&topic->name, &binding->target);
}

void binding_close(struct binding *binding) {
    binding->is_closed = true;
    queue_id_query_cancel(binding->query);
    binding->query = NULL;
}

void binding_fini(struct binding *binding) {
    rt_buf_fini(&binding->target);
    rt_buf_fini(&binding->value);
    rt_buf_fini(&binding->found_id);
    rt_free(binding->target_id);
    rt_free(binding->own_id);
}
