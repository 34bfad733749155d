// Reads the snapshot topics from start to end, and keeps the last snapshot of each requested topic.
// After a broker has failed, many topics ask at once and share one pass.
#include <string.h>

#include "broker/features/transactions/snapshots.h"
#include "runtime/log.h"

enum { TIMEOUT_S = 40 };  // longer than clients need to report an error

static struct broker_snapshot_get *get_request_of(struct rt_list *node) {
    return rt_container_of(node, struct broker_snapshot_get, link);
}

static void read_pass_begin(struct broker_snapshot_space *space);

static void read_pass_end(struct broker_snapshot_space *space, rt_err failure) {
    struct rt_list gets;
    rt_list_init(&gets);
    rt_list_splice(&gets, &space->gets);
    space->is_passing = false;
    while (!rt_list_is_empty(&gets)) {
        struct broker_snapshot_get *get = get_request_of(rt_list_pop_front(&gets));
        struct broker_snapshot_parts parts = get->parts;
        rt_err err = failure ? failure : broker_snapshot_parts_join(&parts);
        if (parts.lacks_own)
            rt_log_warn("broker",
                        "a segment of a snapshot of transactions is missing, the log is read "
                        "topic=%.*s",
                        (int)parts.name.size, (const char *)parts.name.data);
        if (!failure) {
            get->segments = parts.own;
            parts.own = (struct broker_own_segments){0};
        }
        get->done(get, err, rt_buf_bytes(&parts.whole));
        broker_snapshot_parts_fini(&parts);
    }
    if (!rt_list_is_empty(&space->next_gets)) return read_pass_begin(space);
    broker_snapshot_space_maybe_free(space);
}

static void on_reader_closed(struct rt_task *task) {
    struct broker_snapshot_space *space =
        rt_container_of(task, struct broker_snapshot_space, reader_closed);
    space->reader = NULL;
    space->is_reader_ending = false;
    read_pass_end(space, space->has_failed ? RT_EAGAIN : RT_OK);
}

static void reader_end(struct broker_snapshot_space *space, bool has_failed) {
    if (space->is_reader_ending) return;
    space->is_reader_ending = true;
    space->has_failed = has_failed;
    rt_task_init(&space->reader_closed, on_reader_closed, "broker.snapshots");
    client_consumer_close(space->reader, &space->reader_closed);
}

void broker_snapshot_space_check_timeout(struct broker_snapshot_space *space) {
    uint64_t still_ns = rt_loop_now(space->owner->loop) - space->moved_ns;
    bool is_late = still_ns >= TIMEOUT_S * RT_NS_PER_S;
    if (!space->reader || (!space->owner->is_closing && !is_late)) return;
    if (is_late)
        rt_log_warn("broker", "reading snapshots of transactions takes too long topic=%s",
                    space->topic);
    reader_end(space, true);
}

static void message_apply(struct broker_snapshot_space *space,
                          const struct client_message *message) {
    const char *local = strrchr(message->topic, '/');
    unsigned from = BROKER_SNAPSHOT_WHOLE;
    while (from < BROKER_SNAPSHOT_TOPICS && strcmp(local + 1, broker_snapshot_topics[from]) != 0)
        from++;
    rt_list_each (node, &space->gets) {
        if (from < BROKER_SNAPSHOT_TOPICS)
            broker_snapshot_parts_add_record(&get_request_of(node)->parts, from, message->key,
                                             message->is_null ? RT_BYTES(NULL, 0) : message->data);
    }
}

static void messages_drain(struct broker_snapshot_space *space);

static void on_has_more_reply(struct client_more *more, client_result result, bool has_more) {
    struct broker_snapshot_space *space = rt_container_of(more, struct broker_snapshot_space, more);
    space->is_asking = false;
    if (result || !has_more) return reader_end(space, result != CLIENT_OK);
    if (space->has_arrived) messages_drain(space);
}

static void messages_drain(struct broker_snapshot_space *space) {
    const struct client_message *message;
    space->has_arrived = false;
    space->moved_ns = rt_loop_now(space->owner->loop);
    while ((message = client_consumer_take(space->reader))) message_apply(space, message);
    space->is_asking = true;
    client_consumer_has_more(space->reader, &space->more);
}

static void on_messages_arrived(struct client_consumer_owner *owner) {
    struct broker_snapshot_space *space =
        rt_container_of(owner, struct broker_snapshot_space, reader_owner);
    space->has_arrived = true;
    if (!space->is_asking && !space->is_reader_ending) messages_drain(space);
}

static void on_reader_opened(struct client_consumer_owner *owner, client_result result,
                             const char *why) {
    struct broker_snapshot_space *space =
        rt_container_of(owner, struct broker_snapshot_space, reader_owner);
    if (result)
        rt_log_warn("broker", "snapshots of transactions cannot be read topic=%s why=%s",
                    space->topic, why);
    if (result) return reader_end(space, true);
    messages_drain(space);
}

static void reader_open(struct broker_snapshot_space *space, struct client *client) {
    const char *topics[BROKER_SNAPSHOT_TOPICS];
    size_t count = 0;
    for (unsigned i = 0; i < BROKER_SNAPSHOT_TOPICS; i++) {
        if (space->is_there[i])
            topics[count++] = rt_arena_print(&space->arena, "persistent://%s/%s", space->name,
                                             broker_snapshot_topics[i]);
    }
    space->is_asking = true;  // until it is open
    space->moved_ns = rt_loop_now(space->owner->loop);
    space->more.done = on_has_more_reply;
    space->reader_owner =
        (struct client_consumer_owner){.opened = on_reader_opened, .arrived = on_messages_arrived};
    space->reader = client_consumer_open(client,
                                         &(struct client_consumer_options){.topics = topics,
                                                                           .topic_count = count,
                                                                           .start = CLIENT_EARLIEST,
                                                                           .start_inclusive = true,
                                                                           .read_compacted = true},
                                         &space->reader_owner);
}

void broker_snapshot_space_resume(struct broker_snapshot_space *space) {
    struct client *client = space->is_waiting ? broker_snapshot_client(space) : NULL;
    if (!space->is_waiting) return;
    space->is_waiting = false;
    if (!client || space->owner->is_closing) return read_pass_end(space, RT_EAGAIN);
    reader_open(space, client);
}

static void next_topic_check(struct broker_snapshot_space *space);

static void on_topic_existence_checked(struct meta_record_op *op, rt_err err) {
    struct broker_snapshot_space *space = rt_container_of(op, struct broker_snapshot_space, record);
    bool is_any = false;
    rt_arena_clear(&space->arena);
    if (err && err != RT_ENOTFOUND) return read_pass_end(space, err);
    space->is_there[space->looked++] = !err;
    if (space->looked < BROKER_SNAPSHOT_TOPICS) return next_topic_check(space);
    for (unsigned i = 0; i < BROKER_SNAPSHOT_TOPICS; i++) is_any |= space->is_there[i];
    if (!is_any) return read_pass_end(space, RT_ENOTFOUND);
    space->is_waiting = true;
    if (broker_snapshot_client(space) || space->owner->is_closing)
        broker_snapshot_space_resume(space);
}

// Checks first whether the topics exist, because a reader would create them.
static void next_topic_check(struct broker_snapshot_space *space) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/%s/persistent/%s", space->name,
                 broker_snapshot_topics[space->looked]);
    meta_record_read(space->owner->topics->storage->context.records, &space->record,
                     rt_buf_bytes(&path), &space->arena, NULL, on_topic_existence_checked);
    rt_buf_fini(&path);
}

static void read_pass_begin(struct broker_snapshot_space *space) {
    space->is_passing = true;
    space->looked = 0;
    rt_list_splice(&space->gets, &space->next_gets);
    next_topic_check(space);
}

void broker_snapshot_space_read(struct broker_snapshot_space *space) {
    if (!space->is_passing) read_pass_begin(space);
}
