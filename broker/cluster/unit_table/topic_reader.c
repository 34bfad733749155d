#include "broker/cluster/unit_table/topic_reader.h"

#include "client/consumer.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

struct topic_reader {
    struct rt_loop *loop;
    struct client *client;
    const char *topic;
    struct topic_reader_owner *owner;
    struct client_consumer_owner consumer_owner;
    struct client_consumer *consumer;  // NULL: the last one failed, and `retry` makes the next one
    struct client_more more;
    bool is_open, is_ending, has_failed;
    bool is_asking;       // whether there is more
    bool awaits_message;  // there is more, and it has not arrived yet
    bool is_caught_up;
    struct rt_buf key;
    struct rt_timer retry;
    struct rt_task ended, *closed;
};

// Returns whether the topic is persistent. Otherwise it has no earlier messages to read.
static bool is_persistent(const struct topic_reader *reader) {
    return rt_bytes_starts_with(rt_bytes_of(reader->topic), RT_BYTES_LITERAL("persistent:"));
}

static void maybe_free(struct topic_reader *reader) {
    if (!reader->closed || reader->consumer) return;
    rt_buf_fini(&reader->key);
    rt_defer(reader->loop, reader->closed);
    rt_free(reader);
}

static void on_consumer_ended(struct rt_task *task) {
    struct topic_reader *reader = rt_container_of(task, struct topic_reader, ended);
    reader->consumer = NULL;
    reader->is_ending = false;
    if (reader->closed) return maybe_free(reader);
    rt_timer_retry(&reader->retry, RT_RETRY_SHORT);
}

static void consumer_end(struct topic_reader *reader) {
    reader->is_open = false;
    if (!reader->consumer || reader->is_ending) return;
    reader->is_ending = true;
    rt_task_init(&reader->ended, on_consumer_ended, "broker.topic_reader");
    client_consumer_close(reader->consumer, &reader->ended);
}

static void reader_fail(struct topic_reader *reader, const char *why) {
    if (!reader->has_failed)
        rt_log_warn("broker", "a topic cannot be read, trying again topic=%s why=%s", reader->topic,
                    why);
    reader->has_failed = true;
    consumer_end(reader);
}

// READING

static void read_continue(struct topic_reader *reader);

static void on_has_more(struct client_more *more, client_result result, bool has_more) {
    struct topic_reader *reader = rt_container_of(more, struct topic_reader, more);
    reader->is_asking = false;
    if (reader->is_ending) return;
    if (result) return reader_fail(reader, client_result_text(result));
    reader->has_failed = false;
    reader->awaits_message = has_more;
    reader->is_caught_up = !has_more;
    if (has_more) return read_continue(reader);
    reader->owner->caught_up(reader->owner);
}

// Takes all messages that have arrived. Until all was read, then asks whether there are more.
static void read_continue(struct topic_reader *reader) {
    const struct client_message *message;
    while (reader->is_open && (message = client_consumer_take(reader->consumer))) {
        struct rt_bytes value = message->is_null ? RT_BYTES(NULL, 0) : message->data;
        reader->awaits_message = false;
        if (!message->has_key) continue;
        rt_buf_clear(&reader->key);
        rt_buf_append(&reader->key, message->key);
        rt_buf_append(&reader->key, RT_BYTES("", 1));
        reader->owner->taken(reader->owner, (const char *)reader->key.data, value);
    }
    if (!reader->is_open || reader->is_caught_up || reader->is_asking || reader->awaits_message)
        return;
    reader->is_asking = true;
    reader->more.done = on_has_more;
    client_consumer_has_more(reader->consumer, &reader->more);
}

static void on_message_arrived(struct client_consumer_owner *owner) {
    read_continue(rt_container_of(owner, struct topic_reader, consumer_owner));
}

static void on_consumer_opened(struct client_consumer_owner *owner, client_result result,
                               const char *why) {
    struct topic_reader *reader = rt_container_of(owner, struct topic_reader, consumer_owner);
    if (reader->is_ending) return;
    if (result) return reader_fail(reader, why);
    reader->is_open = true;
    reader->is_caught_up = !is_persistent(reader);
    reader->awaits_message = false;
    reader->owner->began(reader->owner);
    if (reader->is_caught_up) reader->owner->caught_up(reader->owner);
    read_continue(reader);
}

static void on_consumer_lost(struct client_consumer_owner *owner, client_result result,
                             const char *why) {
    struct topic_reader *reader = rt_container_of(owner, struct topic_reader, consumer_owner);
    (void)result;
    if (!reader->is_ending) reader_fail(reader, why);
}

// OPENING AND CLOSING

static void consumer_open(struct rt_timer *timer) {
    struct topic_reader *reader = rt_container_of(timer, struct topic_reader, retry);
    const char *const names[] = {reader->topic};
    const struct client_consumer_options options = {.topics = names,
                                                    .topic_count = 1,
                                                    .start = CLIENT_EARLIEST,
                                                    .start_inclusive = true,
                                                    .read_compacted = is_persistent(reader)};
    reader->consumer = client_consumer_open(reader->client, &options, &reader->consumer_owner);
}

struct topic_reader *topic_reader_open(struct rt_loop *loop, struct client *client,
                                       const char *topic, struct topic_reader_owner *owner) {
    struct topic_reader *reader = RT_NEW(struct topic_reader);
    reader->loop = loop;
    reader->client = client;
    reader->topic = topic;
    reader->owner = owner;
    reader->consumer_owner = (struct client_consumer_owner){
        .opened = on_consumer_opened, .arrived = on_message_arrived, .ended = on_consumer_lost};
    rt_timer_init(&reader->retry, loop, consumer_open, "broker.topic_reader");
    consumer_open(&reader->retry);
    return reader;
}

void topic_reader_close(struct topic_reader *reader, struct rt_task *closed) {
    reader->closed = closed;
    rt_timer_cancel(&reader->retry);
    consumer_end(reader);
    maybe_free(reader);
}
