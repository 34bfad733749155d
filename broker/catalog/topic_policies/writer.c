// Writes policy changes, one event at a time. As in Pulsar, an event has all policies of a topic.
// So a change starts from the newest policies, and ends when the reader has read its event.

#include "broker/catalog/topic_policies/internal.h"

enum { IDLE_S = 300 };

struct policy_writer {
    struct topic_policies *all;
    struct policy_space *space;  // NULL: it was dropped and is being closed
    struct client_producer_owner owner;
    struct client_producer *producer;
    struct client_send send;
    struct rt_task closed;
    struct rt_timer idle;
    bool is_open, is_sending;
};

static void change_notify(struct rt_task *task) {
    struct topic_policies_change *change =
        rt_container_of(task, struct topic_policies_change, task);
    rt_free(change->space);
    rt_free(change->topic);
    change->done(change, change->err);
}

static void change_end(struct policy_space *space, rt_err err) {
    struct topic_policies_change *change =
        rt_container_of(rt_list_pop_front(&space->changes), struct topic_policies_change, link);
    change->err = err;
    rt_task_init(&change->task, change_notify, "broker.topic_policies_changed");
    rt_defer(space->all->loop, &change->task);
}

static struct topic_policies_change *change_of(const struct policy_space *space) {
    return rt_container_of(space->changes.next, struct topic_policies_change, link);
}

// THE PRODUCER

static void on_producer_closed(struct rt_task *task) {
    struct policy_writer *writer = rt_container_of(task, struct policy_writer, closed);
    struct topic_policies *all = writer->all;
    rt_free(writer);
    policy_child_closed(all);
}

static void writer_drop(struct policy_space *space) {
    struct policy_writer *writer = space->writer;
    if (!writer) return;
    space->writer = NULL;
    writer->space = NULL;
    rt_timer_cancel(&writer->idle);
    rt_task_init(&writer->closed, on_producer_closed, "broker.topic_policies_writer");
    client_producer_close(writer->producer, &writer->closed);
}

static void on_idle_timeout(struct rt_timer *timer) {
    struct policy_writer *writer = rt_container_of(timer, struct policy_writer, idle);
    if (rt_list_is_empty(&writer->space->changes)) writer_drop(writer->space);
}

// Fails the current change. The next change rereads the policies and uses a new producer, because
// the event may have been stored although the send failed.
static void writer_fail(struct policy_space *space, client_result result, const char *why) {
    struct topic_policies_change *change = change_of(space);
    rt_err err = rt_why_set(&change->why, result == CLIENT_TIMED_OUT ? RT_ETIMEDOUT : RT_EIO,
                            "the policy could not be written to %s: %s", TOPIC_EVENTS, why);
    writer_drop(space);
    change_end(space, err);
    if (!rt_list_is_empty(&space->changes)) policy_space_refresh(space);
}

static void on_event_sent(struct client_send *send, client_result result,
                          const struct client_id *id) {
    struct policy_writer *writer = rt_container_of(send, struct policy_writer, send);
    struct policy_space *space = writer->space;
    (void)id;
    if (!space) return;
    writer->is_sending = false;
    if (result) return writer_fail(space, result, client_result_text(result));
    change_of(space)->is_written = true;
    policy_space_refresh(space);
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct policy_writer *writer = rt_container_of(owner, struct policy_writer, owner);
    if (!writer->space) return;
    if (result) return writer_fail(writer->space, result, why);
    writer->is_open = true;
    policy_changes_run(writer->space, RT_OK);
}

static void writer_open(struct policy_space *space) {
    static const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL("__alwaysAllowNull"), RT_BYTES_LITERAL("true")},
        {RT_BYTES_LITERAL("__jsr310ConversionEnabled"), RT_BYTES_LITERAL("false")}};
    const struct proto_pulsar_schema schema = {.name = RT_BYTES("", 0),
                                               .schema_data = rt_bytes_of(topic_event_schema),
                                               .type = PROTO_PULSAR_SCHEMA_AVRO,
                                               .properties = properties,
                                               .properties_count = 2};
    struct policy_writer *writer = RT_NEW(struct policy_writer);
    struct rt_buf topic = {0};
    policy_space_event_topic(space, &topic);
    const struct client_producer_options options = {
        .topic = (const char *)topic.data, .no_batching = true, .schema = &schema};
    writer->owner.opened = on_producer_opened;
    writer->all = space->all;
    writer->space = space;
    space->writer = writer;
    space->all->open++;
    rt_timer_init(&writer->idle, space->all->loop, on_idle_timeout, "broker.topic_policies_idle");
    writer->producer = client_producer_open(space->all->client, &options, &writer->owner);
    rt_buf_fini(&topic);
}

// SENDING

// Sends the event for the current change. If `policies` is NULL, the event removes this cluster's
// policies.
static void event_send(struct policy_space *space, const json_t *policies) {
    const struct topic_policies *all = space->all;
    struct topic_policies_change *change = change_of(space);
    const struct rt_bytes here = rt_bytes_of(all->cluster);
    struct rt_buf key = {0}, value = {0}, more = {0};
    struct broker_name topic;
    rt_err err = broker_name_parse(rt_bytes_of(change->topic), &topic);
    if (!err && policies)
        err = topic_event_encode(&all->schema, &topic, all->cluster, change->is_global, policies,
                                 &value, &more);
    if (err) {
        change_end(space, rt_why_set(&change->why, err, "the policies of the topic are damaged"));
        return policy_changes_run(space, RT_OK);
    }
    topic_event_key(&topic, change->is_global, &key);
    const struct proto_pulsar_property extra = {RT_BYTES_LITERAL(TOPIC_EVENT_MORE),
                                                rt_buf_bytes(&more)};
    const struct client_payload payload = {.data = rt_buf_bytes(&value),
                                           .key = rt_buf_bytes(&key),
                                           .has_key = true,
                                           .is_null = !policies,
                                           .properties = &extra,
                                           .properties_count = more.size ? 1 : 0,
                                           .replicate_to = &here,
                                           .replicate_to_count = change->is_global ? 0 : 1};
    space->writer->is_sending = true;
    client_result result = client_producer_send(space->writer->producer, &payload,
                                                &space->writer->send, on_event_sent);
    rt_buf_fini(&key);
    rt_buf_fini(&value);
    rt_buf_fini(&more);
    if (result) writer_fail(space, result, client_result_text(result));
}

// CHANGES

// Returns the policies after the change, or NULL if there are none. Sets `is_same` if nothing
// changes.
static json_t *edited_copy(const struct policy_space *space, struct topic_policies_change *change,
                           bool *is_same) {
    const struct policy_item *item = policy_table_find(&space->table, change->topic);
    const json_t *before = item ? item->policies[change->is_global] : NULL;
    json_t *after = before ? json_deep_copy(before) : json_object();
    if (change->edit)
        change->edit(change, after);
    else
        json_object_clear(after);
    *is_same = before ? json_equal(before, after) : json_object_size(after) == 0;
    if (change->edit || change->is_global) return after;
    json_decref(after);
    return NULL;
}

// Runs the first change. If nothing changes it opens no producer, which would create the topic.
static void change_apply(struct policy_space *space) {
    const struct policy_writer *writer = space->writer;
    bool is_same = false;
    if (writer && (writer->is_sending || !writer->is_open)) return;
    json_t *after = edited_copy(space, change_of(space), &is_same);
    if (is_same) {
        change_end(space, RT_OK);
        policy_changes_run(space, RT_OK);
    } else if (writer) {
        event_send(space, after);
    } else if (!space->all->client) {
        writer_fail(space, CLIENT_UNREACHABLE, "the broker is starting");
    } else {
        writer_open(space);
    }
    json_decref(after);
}

// Fails all changes because the policies could not be read: an event based on old policies would
// undo newer ones. Drops the writer, so that a late reply cannot reach a later change.
static void changes_fail(struct policy_space *space, rt_err err) {
    writer_drop(space);
    while (!rt_list_is_empty(&space->changes)) {
        RT_IGNORE(rt_why_set(&change_of(space)->why, err, "%s cannot be read",
                             TOPIC_EVENTS));  // returned
        change_end(space, err);
    }
}

void policy_changes_run(struct policy_space *space, rt_err err) {
    if (rt_list_is_empty(&space->changes)) {
        if (space->writer) rt_timer_after(&space->writer->idle, IDLE_S * RT_NS_PER_S);
    } else if (err) {
        changes_fail(space, err);
    } else if (change_of(space)->is_written) {
        change_end(space, RT_OK);
        policy_changes_run(space, RT_OK);
    } else {
        change_apply(space);
    }
}

void policy_changes_cancel(struct policy_space *space) {
    writer_drop(space);
    while (!rt_list_is_empty(&space->changes)) change_end(space, RT_ECANCELED);
}
