// Half messages and verdicts of clients, and verdicts of operators.
#include <assert.h>

#include "broker/features/queues/halves/staging.h"

enum { LOGGED_ID_MAX = 200 };

static struct broker_halves *staging_of_feature(struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_halves, feature);
}

static void conflict_report(struct broker_halves *self, const struct half_message *message,
                            struct rt_bytes sender) {
    int size = message->id.size < LOGGED_ID_MAX ? (int)message->id.size : LOGGED_ID_MAX;
    self->counts.conflicts++;
    if (!rt_log_allows(&self->log_limit, "broker")) return;
    rt_log_error("broker",
                 "a verdict contradicts the first one and is ignored topic=%s verdict=%s id=%.*s "
                 "sender=%.*s",
                 self->feature.topic->full, message->request == HALF_COMMIT ? "commit" : "rollback",
                 size, (const char *)message->id.data, (int)sender.size, (const char *)sender.data);
}

static rt_err verdict_append(struct broker_halves *self, struct rt_bytes id,
                             const struct half_append *wanted) {
    struct rt_buf entry = {0};
    half_record_write(id, &wanted->record, &entry);
    rt_err err = staging_append(self, wanted, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    return err;
}

// CLIENTS

// Refuses a chunk or a message of a transaction. With a receipt, an application would take it for a
// prepared message.
static bool refuse_if_chunk_or_txn(struct broker_publish *publish) {
    const struct broker_entry_facts *facts = publish->facts;
    if (!facts->is_chunk && !facts->has_txn) return false;
    publish->refusal = (struct broker_refusal){
        BROKER_REASON_NOT_ALLOWED, facts->is_chunk ? "A half message cannot be sent in chunks"
                                                   : "A half message cannot be in a transaction"};
    return true;
}

static void faults_report(struct broker_halves *self, const struct half_message *message,
                          struct rt_bytes producer) {
    if (message->has_wrong_check_after && !self->counts.wrong_values++)
        rt_log_warn("broker", "a wrong half.checkAfter is ignored topic=%s producer=%.*s",
                    self->feature.topic->full, (int)producer.size, (const char *)producer.data);
    if (message->fault && rt_log_allows(&self->log_limit, "broker"))
        rt_log_warn("broker",
                    "a message is no half message or verdict, and becomes a dead letter topic=%s "
                    "reason=%s producer=%.*s",
                    self->feature.topic->full, message->fault, (int)producer.size,
                    (const char *)producer.data);
}

enum broker_publish_decision staging_check_publish(struct broker_feature *feature,
                                                   struct broker_publish *publish,
                                                   struct rt_bytes entry) {
    struct broker_halves *self = staging_of_feature(feature);
    struct half_message message = {.check_after_ms = self->settings.check_after_ms};
    struct half_append wanted = {.publish = publish};
    (void)entry;
    if (refuse_if_chunk_or_txn(publish)) return BROKER_PUBLISH_REJECT;
    if (!self->is_serving) return BROKER_PUBLISH_WAIT;  // until the topic closes
    if (publish->facts->is_marker) {
        wanted.record.kind = HALF_RECORD_REPEAT;
        wanted.keeps_entry = true;
        (void)staging_append_begin(self, &wanted);
        return BROKER_PUBLISH_CONTINUE;
    }
    half_message_read(publish->facts, &message);
    enum half_judgement judgement =
        staging_classify_request(self, &message, staging_now_ms(self), &wanted.record);
    switch (judgement) {
    case HALF_STORE: break;
    case HALF_DUPLICATE: self->counts.duplicates++; return BROKER_PUBLISH_DUPLICATE;
    case HALF_LOSES:
        conflict_report(self, &message, publish->producer->name);
        return BROKER_PUBLISH_DUPLICATE;
    case HALF_WAITS:
    case HALF_FULL: self->has_waiters = true; return BROKER_PUBLISH_WAIT;
    }
    faults_report(self, &message, publish->producer->name);
    wanted.fault = message.fault;
    (void)staging_append_begin(self, &wanted);
    return BROKER_PUBLISH_CONTINUE;
}

static struct half_append *append_of(struct rt_list *node) {
    return rt_container_of(node, struct half_append, link);
}

// Returns the entry with its stamp. An entry whose metadata cannot be edited is stored without one,
// and a replay judges it again.
void staging_before_append(struct broker_feature *feature, struct broker_publish *publish,
                           struct broker_append *append) {
    const struct half_append *half = append_of(staging_of_feature(feature)->appends.prev);
    struct broker_entry_facts facts;
    struct rt_buf stamped = {0};
    assert(half->publish == publish);
    if (half->keeps_entry) return;
    rt_err err = broker_entry_facts(rt_slice_bytes(append->entry), &facts);
    if (!err) err = half_record_stamp(&facts, &half->record, half->fault, &stamped);
    if (!err)
        broker_append_replace_entry(append, rt_slice_copy(rt_loop_slabs(feature->topic->loop), NULL,
                                                          rt_buf_bytes(&stamped)));
    rt_buf_fini(&stamped);
}

// Called when a publish ends: at once if the log did not take the entry, and otherwise in the order
// of the log.
void staging_on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                            rt_err err) {
    struct rt_list *appends = &staging_of_feature(feature)->appends;
    struct rt_list *node = publish->is_appended ? appends->next : appends->prev;
    while (node != appends && append_of(node)->publish != publish) node = node->next;
    assert(node != appends);
    staging_append_end(append_of(node), publish->is_appended, publish->add.ordinal, err);
}

// OPERATORS. An unknown id is refused, since it is more likely a typing error than an early
// verdict.

void broker_halves_decide(struct broker_halves *self, struct broker_half_verdict *verdict) {
    const struct half_message message = {.id = verdict->id,
                                         .request = verdict->commits ? HALF_COMMIT : HALF_ROLLBACK};
    struct half_append wanted = {.verdict = verdict};
    if (!self->is_serving) return staging_verdict_finish(self, verdict, RT_EAGAIN);
    enum half_judgement judgement =
        staging_classify_request(self, &message, staging_now_ms(self), &wanted.record);
    if (judgement == HALF_WAITS) {
        self->has_waiters = true;
        return rt_list_push_back(&self->verdicts, &verdict->link);
    }
    if (judgement == HALF_LOSES) {
        conflict_report(self, &message, RT_BYTES_LITERAL("admin"));
        return staging_verdict_finish(self, verdict, RT_EEXIST);
    }
    if (wanted.record.kind == HALF_RECORD_REPEAT)
        return staging_verdict_finish(self, verdict, RT_OK);
    if (!half_items_find(&self->table.items, wanted.record.key))
        return staging_verdict_finish(self, verdict, RT_ENOTFOUND);
    rt_err err = verdict_append(self, verdict->id, &wanted);
    if (err) staging_verdict_finish(self, verdict, err);
}

void staging_verdicts_resume(struct broker_halves *self) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &self->verdicts);
    while (!rt_list_is_empty(&waiting))
        broker_halves_decide(
            self, rt_container_of(rt_list_pop_front(&waiting), struct broker_half_verdict, link));
}
