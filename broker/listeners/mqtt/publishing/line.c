// A line stores a publisher's messages in one partition, in order, with rising sequence ids. A
// message keeps its id for as long as the partition exists, so deduplication drops each copy.
#include <assert.h>

#include "broker/listeners/mqtt/publishing/state.h"
#include "runtime/backoff.h"

enum {
    // Limits the messages in flight: each takes kilobytes on its way to the bookies, and long turns
    // would starve the feed.
    SENT_MAX = 512,
    QUIET_FAILURES = 12  // a topic that moves fails a few attempts
};

void mqtt_line_step_later(struct mqtt_line *line) {
    rt_flush_later(line->publishing->shard->loop, &line->step);
}

bool mqtt_line_is_idle(const struct mqtt_line *line) {
    return rt_list_is_empty(&line->sent) && rt_list_is_empty(&line->numbered) &&
           rt_list_is_empty(&line->waiting);
}

static void list_prepend(struct rt_list *to, struct rt_list *from) {
    rt_list_splice(from, to);
    rt_list_splice(to, from);
}

// SEQUENCE IDS

static void sequence_epoch_begin(struct mqtt_publishing *self, uint64_t above_sequence) {
    uint64_t found = above_sequence >> MQTT_EPOCH_SHIFT;
    rt_write_varint(mqtt_record_begin(self->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_EPOCH),
                    (found > self->epoch ? found : self->epoch) + 1);
    mqtt_record_end(self->shard);
    self->epoch_mark = mqtt_shard_current_batch(self->shard);
    self->next_sequence = self->epoch << MQTT_EPOCH_SHIFT;
}

// Gives a message its sequence id. The message is sent only while the shard's lease is valid, since
// a partition learns of a new shard owner only from that owner's first message.
static void message_assign_sequence(struct mqtt_line *line, struct mqtt_outgoing *outgoing) {
    struct mqtt_publishing *self = line->publishing;
    if (self->next_sequence >> MQTT_EPOCH_SHIFT != self->epoch) sequence_epoch_begin(self, 0);
    outgoing->sequence = self->next_sequence++;
    outgoing->mark = mqtt_shard_lease_mark(self->shard);
    if (outgoing->mark < self->epoch_mark) outgoing->mark = self->epoch_mark;
    rt_list_remove(&outgoing->link);
    rt_list_push_back(&line->numbered, &outgoing->link);
    if (!outgoing->intent) return;
    mqtt_binding_write(
        mqtt_record_begin(self->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_BINDING), outgoing,
        line->outlet->partitions.name.full, line->partition);
    mqtt_record_end(self->shard);
    outgoing->mark = mqtt_shard_current_batch(self->shard);
}

static void waiting_messages_number(struct mqtt_line *line) {
    bool is_kept = false;
    for (struct mqtt_outgoing *next; (next = mqtt_outgoing_first(&line->waiting));) {
        if (next->topic && !is_kept)
            is_kept = mqtt_feed_topic_ensure_held(next->topic, line->partition);
        if (next->topic && !is_kept) return;
        message_assign_sequence(line, next);
    }
}

// FAILURES

// Returns 0 if a later attempt may succeed.
static uint8_t refusal_code(enum broker_handle_status status) {
    switch (status) {
    case BROKER_HANDLE_INVALID: return PROTO_MQTT_TOPIC_NAME_INVALID;
    case BROKER_HANDLE_TOO_BIG:
    case BROKER_HANDLE_SCHEMA:
    case BROKER_HANDLE_TERMINATED:
    case BROKER_HANDLE_NOT_ALLOWED: return PROTO_MQTT_IMPLEMENTATION_ERROR;
    default: return 0;
    }
}

static void failure_log(const struct mqtt_line *line, const char *why) {
    const struct mqtt_shard *shard = line->publishing->shard;
    const struct rt_bytes topic = line->outlet->partitions.name.full;
    if (rt_log_allows(&shard->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "a message was not stored shard=%u topic=%.*s partition=%d why=%s",
                    shard->index, (int)topic.size, (const char *)topic.data, line->partition, why);
}

static void blocked_reason_set(struct broker_writer_owner *owner, const char *why) {
    struct mqtt_line *line = rt_container_of(owner, struct mqtt_line, owner);
    rt_buf_clear(&line->hindrance);
    rt_buf_append(&line->hindrance, rt_bytes_of(why));
}

static void writer_fail(struct mqtt_line *line, const struct broker_handle_result *result) {
    if (line->failure || !line->writer) return;
    line->failure = result->status;
    if (refusal_code(result->status) || line->failures == QUIET_FAILURES ||
        result->status == BROKER_HANDLE_QUOTA || result->status == BROKER_HANDLE_UNAVAILABLE)
        failure_log(line, result->why);
    blocked_reason_set(&line->owner, result->why);
    mqtt_line_step_later(line);
}

static void writer_close(struct mqtt_line *line) {
    struct broker_writer *writer = line->writer;
    line->writer = NULL;
    line->is_open = false;
    line->failure = BROKER_HANDLE_OK;
    if (writer) broker_writer_close(writer, NULL);
    assert(!line->sent_count);
    list_prepend(&line->numbered, &line->sent);
}

// The messages of a partition that was deleted get another partition and new sequence ids.
static void failure_handle(struct mqtt_line *line) {
    enum broker_handle_status status = line->failure;
    writer_close(line);
    rt_timer_backoff(&line->pause, RT_RETRY_FAST, ++line->failures);
    if (status != BROKER_HANDLE_NOT_FOUND && !refusal_code(status)) return;
    list_prepend(&line->waiting, &line->numbered);
    if (refusal_code(status)) return mqtt_outgoings_finish(&line->waiting, refusal_code(status));
    list_prepend(&line->outlet->waiting, &line->waiting);
    mqtt_partitions_refresh(&line->outlet->partitions);
}

// SENDING

// Makes a receipt wait for a write to the shard's log, which a former owner cannot complete. Such
// an owner gets "duplicate" receipts for unstored messages once its successor has used higher ids.
// After its lease, it may also get a receipt from a topic that the successor no longer reads.
static void receipt_hold_until_log_write(struct mqtt_publishing *self,
                                         struct mqtt_outgoing *outgoing) {
    mqtt_shard_open_batch(self->shard);
    outgoing->mark = mqtt_shard_current_batch(self->shard);
    rt_list_remove(&outgoing->link);
    rt_list_push_back(&self->unproven, &outgoing->link);
}

static void on_message_written(struct broker_write *write,
                               const struct broker_write_result *written) {
    struct mqtt_outgoing *outgoing = rt_container_of(write, struct mqtt_outgoing, write);
    struct mqtt_line *line = outgoing->line;
    enum broker_handle_status status = written->result.status;
    if (line->sent_count-- == SENT_MAX) mqtt_line_step_later(line);
    if (status && status != BROKER_HANDLE_NOT_ALLOWED) return writer_fail(line, &written->result);
    if (status) failure_log(line, written->result.why);
    line->failures = 0;
    rt_buf_clear(&line->hindrance);
    if (!status) mqtt_outgoing_forward(outgoing, written->is_duplicate);
    if (written->is_duplicate ||
        (!status && outgoing->topic && mqtt_shard_lease_mark(line->publishing->shard)))
        return receipt_hold_until_log_write(line->publishing, outgoing);
    mqtt_outgoing_finish(outgoing, refusal_code(status));
}

// A batch is stored whole if any of its messages is new, so a message that may be a copy is sent
// alone.
static enum broker_handle_status message_send(struct mqtt_line *line,
                                              struct mqtt_outgoing *outgoing,
                                              const struct mqtt_rules *rules) {
    static const struct mqtt_route plain;  // the rules have changed, and refuse the name now
    struct mqtt_publishing *self = line->publishing;
    const struct mqtt_message message = mqtt_outgoing_message(outgoing);
    const struct mqtt_route *route =
        mqtt_rules_route(rules, message.topic, &self->route) ? &plain : &self->route;
    struct broker_message converted;
    mqtt_message_to_broker(&self->conversion, route, &message, &converted);
    converted.sequence_id = outgoing->sequence;
    converted.has_sequence_id = true;
    converted.is_single |= outgoing->is_resent;
    outgoing->is_resent = true;
    outgoing->line = line;
    return broker_writer_publish(line->writer, &converted, &outgoing->write, on_message_written);
}

static void numbered_messages_send(struct mqtt_line *line, const struct mqtt_rules *rules) {
    struct mqtt_publishing *self = line->publishing;
    uint64_t stored = mqtt_shard_stored_batch(self->shard);
    rt_list_remove(&line->gated_link);
    for (struct mqtt_outgoing *next; (next = mqtt_outgoing_first(&line->numbered));) {
        if (line->sent_count == SENT_MAX) return;
        if (next->mark > stored) return rt_list_push_back(&self->gated, &line->gated_link);
        rt_list_remove(&next->link);
        rt_list_push_back(&line->sent, &next->link);
        enum broker_handle_status status = message_send(line, next, rules);
        line->sent_count += !status;
        if (!status) continue;
        const char *why = broker_handle_status_text(status);
        if (status != BROKER_HANDLE_TOO_BIG)
            return writer_fail(line, &(struct broker_handle_result){status, why, why});
        failure_log(line, why);
        mqtt_outgoing_finish(next, refusal_code(status));
    }
}

// THE WRITER

// Starts a new epoch if the partition knows higher ids than the shard has given out. Either the
// shard's log was deleted or restored, or this broker has lost the shard. In the second case,
// storing the new epoch fails.
static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    struct mqtt_line *line = rt_container_of(owner, struct mqtt_line, owner);
    if (result->status) return writer_fail(line, result);
    int64_t last = broker_writer_last_sequence(line->writer);
    uint64_t used = last < 0 ? 0 : (uint64_t)last;
    if (used >= line->publishing->next_sequence) sequence_epoch_begin(line->publishing, used);
    line->is_open = true;
    mqtt_line_step_later(line);
}

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    writer_fail(rt_container_of(owner, struct mqtt_line, owner), result);
}

// Disables the writer's limits, since the line has its own.
static void writer_open(struct mqtt_line *line) {
    const struct mqtt_publisher *publisher = line->outlet->publisher;
    struct rt_buf topic = {0};
    mqtt_partition_name(&line->outlet->partitions, line->partition, &topic);
    const struct broker_writer_options options = {.topic = (const char *)topic.data,
                                                  .name =
                                                      (const char *)publisher->producer_name.data,
                                                  .batches = true,
                                                  .pending_max = INT32_MAX,
                                                  .pending_bytes_max = SIZE_MAX / 2,
                                                  .timeout_ms = RT_NO_TIMEOUT};
    line->writer = broker_writer_open(publisher->shard->shards->service, mqtt_broker_user(),
                                      &options, &line->owner);
    rt_buf_fini(&topic);
}

static void line_advance(struct rt_flush *flush) {
    struct mqtt_line *line = rt_container_of(flush, struct mqtt_line, step);
    const struct mqtt_rules *rules = mqtt_feed_rules(line->outlet->publisher->feed);
    if (line->failure) return failure_handle(line);
    if (!rules || rt_timer_is_armed(&line->pause) || mqtt_line_is_idle(line)) return;
    if (!line->writer) writer_open(line);
    if (!line->is_open) return;
    waiting_messages_number(line);
    numbered_messages_send(line, rules);
}

static void on_pause_end(struct rt_timer *timer) {
    mqtt_line_step_later(rt_container_of(timer, struct mqtt_line, pause));
}

struct mqtt_line *mqtt_line_ensure(struct mqtt_outlet *outlet, int32_t partition) {
    struct mqtt_line *line = NULL;
    HASH_FIND(hh, outlet->lines, &partition, sizeof(partition), line);
    if (line) return line;
    line = RT_NEW(struct mqtt_line);
    mqtt_usage_add(&outlet->publisher->writers, MQTT_LINE_BYTES);
    line->outlet = outlet;
    line->publishing = outlet->publisher->publishing;
    line->partition = partition;
    line->owner = (struct broker_writer_owner){
        .opened = on_writer_opened, .ended = on_writer_ended, .interrupted = blocked_reason_set};
    rt_list_init(&line->sent);
    rt_list_init(&line->numbered);
    rt_list_init(&line->waiting);
    rt_list_init(&line->gated_link);
    rt_flush_init(&line->step, line_advance, "mqtt.publish");
    rt_timer_init(&line->pause, line->publishing->shard->loop, on_pause_end, "mqtt.publish_pause");
    HASH_ADD(hh, outlet->lines, partition, sizeof(partition), line);
    return line;
}

void mqtt_line_free(struct mqtt_line *line) {
    writer_close(line);
    mqtt_outgoings_free(&line->numbered);
    mqtt_outgoings_free(&line->waiting);
    rt_list_remove(&line->gated_link);
    rt_flush_forget(line->publishing->shard->loop, &line->step);
    rt_timer_cancel(&line->pause);
    HASH_DEL(line->outlet->lines, line);
    rt_buf_fini(&line->hindrance);
    mqtt_usage_remove(&line->outlet->publisher->writers, MQTT_LINE_BYTES);
    rt_free(line);
}
