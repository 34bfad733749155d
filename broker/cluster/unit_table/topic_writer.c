#include "broker/cluster/unit_table/topic_writer.h"

#include <string.h>

#include "client/producer.h"
#include "runtime/hash.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

struct topic_writer {
    struct rt_loop *loop;
    struct client *client;
    const char *topic;
    struct client_producer_owner owner;
    struct client_producer *producer;  // NULL: the last one failed, and `retry` makes the next one
    bool is_open;                      // can be written to
    bool is_ending;                    // the producer is being closed
    bool has_failed;                   // which was logged
    struct letter *outbox;             // not sent yet, in order; uthash by key
    unsigned sending;
    struct rt_timer retry;
    struct rt_task ended, *closed;
};

struct letter {
    struct topic_writer *writer;
    struct client_send send;
    UT_hash_handle hh;
    struct rt_bytes key, value;
    uint8_t text[];
};

static void maybe_free(struct topic_writer *writer) {
    struct letter *letter, *next;
    if (!writer->closed || writer->producer || writer->sending) return;
    HASH_ITER (hh, writer->outbox, letter, next) {
        HASH_DEL(writer->outbox, letter);
        rt_free(letter);
    }
    rt_defer(writer->loop, writer->closed);
    rt_free(writer);
}

// SENDING

static void on_message_sent(struct client_send *send, client_result result,
                            const struct client_id *id) {
    struct letter *letter = rt_container_of(send, struct letter, send);
    struct topic_writer *writer = letter->writer;
    (void)id;
    writer->sending--;
    if (result && !writer->closed)
        rt_log_warn("broker", "a message was not written topic=%s key=%.*s why=%s", writer->topic,
                    (int)letter->key.size, (const char *)letter->key.data,
                    client_result_text(result));
    rt_free(letter);
    maybe_free(writer);
}

static void outbox_send(struct topic_writer *writer) {
    while (writer->is_open && writer->outbox) {
        struct letter *letter = writer->outbox;
        const struct client_payload payload = {.data = letter->value,
                                               .key = letter->key,
                                               .has_key = true,
                                               .is_null = !letter->value.size};
        client_result result =
            client_producer_send(writer->producer, &payload, &letter->send, on_message_sent);
        if (result == CLIENT_QUEUE_FULL) return;  // has_room continues
        HASH_DEL(writer->outbox, letter);
        writer->sending++;
        if (result) on_message_sent(&letter->send, result, NULL);
    }
}

void topic_writer_send(struct topic_writer *writer, const char *key, struct rt_bytes value) {
    size_t size = strlen(key);
    struct letter *letter = rt_alloc_zero(1, sizeof(*letter) + size + value.size), *former = NULL;
    memcpy(letter->text, key, size);
    if (value.size) memcpy(letter->text + size, value.data, value.size);
    letter->writer = writer;
    letter->key = RT_BYTES(letter->text, size);
    letter->value = RT_BYTES(letter->text + size, value.size);
    HASH_FIND(hh, writer->outbox, key, size, former);
    if (former) HASH_DEL(writer->outbox, former);
    rt_free(former);
    HASH_ADD_KEYPTR(hh, writer->outbox, letter->text, size, letter);
    outbox_send(writer);
}

static void on_producer_has_room(struct client_producer_owner *owner) {
    outbox_send(rt_container_of(owner, struct topic_writer, owner));
}

// THE PRODUCER. It connects again by itself. Only one that could not be opened is replaced.

static void on_producer_closed(struct rt_task *task) {
    struct topic_writer *writer = rt_container_of(task, struct topic_writer, ended);
    writer->producer = NULL;
    writer->is_ending = false;
    if (writer->closed) return maybe_free(writer);
    rt_timer_retry(&writer->retry, RT_RETRY_SHORT);
}

static void producer_end(struct topic_writer *writer) {
    writer->is_open = false;
    if (!writer->producer || writer->is_ending) return;
    writer->is_ending = true;
    rt_task_init(&writer->ended, on_producer_closed, "broker.topic_writer");
    client_producer_close(writer->producer, &writer->ended);
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct topic_writer *writer = rt_container_of(owner, struct topic_writer, owner);
    if (writer->is_ending) return;
    if (result && !writer->has_failed)
        rt_log_warn("broker", "a topic cannot be written to, trying again topic=%s why=%s",
                    writer->topic, why);
    writer->has_failed = result;
    if (result) return producer_end(writer);
    writer->is_open = true;
    outbox_send(writer);
}

// Called when the producer was closed, for example because the topic was deleted.
static void on_producer_lost(struct client_producer_owner *owner, client_result result,
                             const char *why) {
    struct topic_writer *writer = rt_container_of(owner, struct topic_writer, owner);
    (void)result;
    if (writer->is_ending) return;
    rt_log_warn("broker", "a producer was closed, opening it again topic=%s why=%s", writer->topic,
                why);
    producer_end(writer);
}

// Opens the producer without a schema: Pulsar's releases have different schemas for these topics,
// and read JSON that names none.
static void producer_open(struct rt_timer *timer) {
    struct topic_writer *writer = rt_container_of(timer, struct topic_writer, retry);
    const struct client_producer_options options = {.topic = writer->topic, .no_batching = true};
    writer->producer = client_producer_open(writer->client, &options, &writer->owner);
}

struct topic_writer *topic_writer_open(struct rt_loop *loop, struct client *client,
                                       const char *topic) {
    struct topic_writer *writer = RT_NEW(struct topic_writer);
    writer->loop = loop;
    writer->client = client;
    writer->topic = topic;
    writer->owner = (struct client_producer_owner){
        .opened = on_producer_opened, .has_room = on_producer_has_room, .ended = on_producer_lost};
    rt_timer_init(&writer->retry, loop, producer_open, "broker.topic_writer");
    producer_open(&writer->retry);
    return writer;
}

void topic_writer_close(struct topic_writer *writer, struct rt_task *closed) {
    writer->closed = closed;
    rt_timer_cancel(&writer->retry);
    producer_end(writer);
    maybe_free(writer);
}
