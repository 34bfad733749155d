#include "broker/parts/standby/unsent_keeper.h"

#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/standby/unsent_record.h"

// A missing or damaged record has found nothing.
static uint64_t found_in(struct rt_bytes text) {
    struct unsent_record record = {0};
    if (text.size) RT_IGNORE(unsent_record_decode(text, &record));  // as above
    const uint64_t found = record.found;
    unsent_record_fini(&record);
    return found;
}

// Compares the producer's record with the kept one, whose key it appends.
static int records_compare(const struct broker_producer *producer, struct rt_buf *key) {
    const struct broker_topic *topic = producer->topic;
    const struct broker_subscription *cursor =
        producer->is_replicator && topic->settings.standby ? replication_cursor_of(producer) : NULL;
    if (!cursor || !cursor->cursor) return 0;
    const char *name = replication_kept_tails_key(broker_replication_cluster(cursor), key);
    const uint64_t kept = found_in(managed_ledger_property(topic->log, name));
    const uint64_t brought = found_in(replication_property_of(producer, UNSENT_PROPERTY));
    return (brought > kept) - (brought < kept);
}

bool unsent_keeper_is_ahead(const struct broker_producer *producer) {
    struct rt_buf key = {0};
    const bool is_ahead = records_compare(producer, &key) < 0;
    rt_buf_fini(&key);
    return is_ahead;
}

static void on_stored(struct managed_op *op, rt_err err) {
    struct unsent_keeper *self = rt_container_of(op, struct unsent_keeper, op);
    struct broker_topic *topic = self->topic;
    self->topic = NULL;
    rt_buf_fini(&self->key);
    rt_buf_fini(&self->text);
    if (err) broker_topic_close(topic);
    if (topic->state == BROKER_TOPIC_READY) broker_topic_admit(topic);
    broker_topic_drop(topic);
}

bool unsent_keeper_admits(struct unsent_keeper *self, const struct broker_producer *producer) {
    if (self->topic) return !producer->is_replicator;
    if (records_compare(producer, &self->key) <= 0) {
        rt_buf_fini(&self->key);
        return true;
    }
    self->topic = producer->topic;
    rt_buf_append(&self->text, replication_property_of(producer, UNSENT_PROPERTY));
    broker_topic_hold(self->topic);
    managed_ledger_set_property(self->topic->log, &self->op,
                                rt_bytes_of((const char *)self->key.data),
                                rt_buf_bytes(&self->text), on_stored);
    return false;
}

struct rt_bytes unsent_keeper_returned(const struct broker_producer *producer) {
    struct rt_buf key = {0};
    const struct rt_bytes text = replication_property_of(
        producer, replication_kept_tails_key(producer->topic->topics->spaces.cluster, &key));
    rt_buf_fini(&key);
    return text;
}
