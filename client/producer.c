#include "client/producer.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "client/entry_sender.h"
#include "client/routing.h"
#include "client/sender.h"
#include "client/whole_batch.h"

enum { PARTITIONS_REFRESH_S = 60 };

struct part {
    struct client_sender sender;
    struct client_producer *producer;
};

struct client_producer {
    struct client *client;
    struct client_producer_options options;
    struct client_producer_owner *owner;
    struct rt_arena arena;  // strings of the options
    char *topic;
    struct client_retried_request retried;  // for the number of partitions
    struct rt_timer again;
    struct part **parts;
    uint32_t part_count, routed_count, partitions, at;
    uint32_t opening, holds;
    bool is_open, was_opened, is_closing, has_chosen;
    client_result failure;
    char why[RT_WHY_SIZE];
    struct rt_task over, idle;  // idle: completes flushes with nothing to wait for
    struct rt_list idle_flushes;
    struct rt_task *closed;
};

// FLUSHING

struct flush {
    struct client_call *call;
    unsigned left;
};
struct flush_part {
    struct client_flush_part of_sender;
    struct flush *flush;
};

static void part_done(struct client_flush_part *of_sender) {
    struct flush_part *part = rt_container_of(of_sender, struct flush_part, of_sender);
    struct flush *flush = part->flush;
    rt_free(part);
    if (--flush->left) return;
    flush->call->done(flush->call, CLIENT_OK, "");
    rt_free(flush);
}

static void idle_run(struct rt_task *task) {
    struct client_producer *producer = rt_container_of(task, struct client_producer, idle);
    struct rt_list calls;
    rt_list_init(&calls);
    rt_list_splice(&calls, &producer->idle_flushes);
    while (!rt_list_is_empty(&calls)) {
        struct client_call *call =
            rt_container_of(rt_list_pop_front(&calls), struct client_call, link);
        call->done(call, CLIENT_OK, "");
    }
}

void client_producer_flush(struct client_producer *producer, struct client_call *call) {
    struct flush *flush = RT_NEW(struct flush);
    flush->call = call;
    for (uint32_t i = 0; i < producer->part_count; i++) {
        struct flush_part *part = RT_NEW(struct flush_part);
        part->flush = flush;
        part->of_sender.done = part_done;
        client_sender_seal(&producer->parts[i]->sender);
        if (client_sender_await(&producer->parts[i]->sender, &part->of_sender))
            flush->left++;
        else
            rt_free(part);
    }
    if (flush->left) return;
    rt_free(flush);
    if (rt_list_is_empty(&producer->idle_flushes))
        rt_defer(producer->client->loop, &producer->idle);
    rt_list_push_back(&producer->idle_flushes, &call->link);
}

// OPENING

static void tell(struct client_producer *producer) {
    if (producer->was_opened || producer->is_closing) return;
    producer->was_opened = true;
    producer->is_open = producer->failure == CLIENT_OK;
    producer->owner->opened(producer->owner, producer->failure, producer->why);
}

static void fail(struct client_producer *producer, client_result result, const char *why) {
    if (producer->failure) return;
    producer->failure = result;
    snprintf(producer->why, sizeof(producer->why), "%s", why);
}

static void on_opened(struct client_sender *sender, client_result result, const char *why) {
    struct client_producer *producer = rt_container_of(sender, struct part, sender)->producer;
    if (result && !producer->was_opened) fail(producer, result, why);
    while (producer->routed_count < producer->part_count &&
           producer->parts[producer->routed_count]->sender.is_open)
        producer->routed_count++;
    if (producer->opening && (--producer->opening == 0 || result)) tell(producer);
}

static void on_room(struct client_sender *sender) {
    struct client_producer *producer = rt_container_of(sender, struct part, sender)->producer;
    if (producer->owner->has_room && !producer->is_closing)
        producer->owner->has_room(producer->owner);
}

static void on_reopened(struct client_sender *sender) {
    struct client_producer *producer = rt_container_of(sender, struct part, sender)->producer;
    if (producer->owner->reopened && producer->is_open && !producer->is_closing)
        producer->owner->reopened(producer->owner);
}

static void on_ended(struct client_sender *sender, client_result result, const char *why) {
    struct client_producer *producer = rt_container_of(sender, struct part, sender)->producer;
    if (producer->owner->ended && producer->is_open)
        producer->owner->ended(producer->owner, result, why);
}

static void on_interrupted(struct client_sender *sender, const char *why) {
    struct client_producer *producer = rt_container_of(sender, struct part, sender)->producer;
    if (producer->owner->interrupted && !producer->is_closing)
        producer->owner->interrupted(producer->owner, why);
}

static void drop(struct client_producer *producer);

static void on_closed(struct client_sender *sender) {
    struct part *part = rt_container_of(sender, struct part, sender);
    struct client_producer *producer = part->producer;
    client_sender_fini(sender);
    rt_free(part);
    drop(producer);
}

static const struct client_sender_events sender_events = {.opened = on_opened,
                                                          .reopened = on_reopened,
                                                          .has_room = on_room,
                                                          .ended = on_ended,
                                                          .interrupted = on_interrupted,
                                                          .closed = on_closed};

static void parts_add(struct client_producer *producer, uint32_t count) {
    struct rt_buf name = {0};
    producer->parts = rt_realloc(producer->parts, count * sizeof(producer->parts[0]));
    for (uint32_t i = producer->part_count; i < count; i++) {
        struct part *part = RT_NEW(struct part);
        int32_t partition = producer->partitions ? (int32_t)i : -1;
        rt_buf_clear(&name);
        rt_buf_print(&name, "%s", producer->topic);
        if (producer->partitions) rt_buf_print(&name, "-partition-%u", i);
        rt_buf_append(&name, RT_BYTES("", 1));
        part->producer = producer;
        producer->parts[producer->part_count++] = part;
        producer->holds++;
        client_sender_open(&part->sender, producer->client, (const char *)name.data, partition,
                           &producer->options, &sender_events);
    }
    rt_buf_fini(&name);
}

static void partitions_ask(struct client_retried_request *retried,
                           struct proto_pulsar_command *command) {
    struct client_producer *producer = rt_container_of(retried, struct client_producer, retried);
    const bool creates = producer->part_count == 0 && !producer->options.expects_topic;
    client_partitions_request(retried, producer->topic, creates, command);
}

static void parts_open(struct client_producer *producer) {
    producer->opening = producer->partitions ? producer->partitions : 1;
    parts_add(producer, producer->opening);
}

static void schema_ask(struct client_retried_request *retried,
                       struct proto_pulsar_command *command) {
    struct client_producer *producer = rt_container_of(retried, struct client_producer, retried);
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_GET_SCHEMA,
        .get_schema = {.request_id = retried->request.id, .topic = rt_bytes_of(producer->topic)}};
}

// After an error it connects without a schema, and the broker says whether that is enough.
static void schema_known(struct client_retried_request *retried,
                         const struct client_response *response) {
    struct client_producer *producer = rt_container_of(retried, struct client_producer, retried);
    const struct proto_pulsar_command *answer = response->result ? NULL : response->command;
    if (answer && answer->type == PROTO_PULSAR_GET_SCHEMA_RESPONSE &&
        answer->get_schema_response.has_schema)
        producer->options.schema =
            client_schema_copy(&producer->arena, &answer->get_schema_response.schema);
    rt_timer_after(&producer->again, PARTITIONS_REFRESH_S * RT_NS_PER_S);
    parts_open(producer);
}

// Also runs every PARTITIONS_REFRESH_S seconds, because partitions may be added.
static void partitions_known(struct client_retried_request *retried,
                             const struct client_response *response) {
    struct client_producer *producer = rt_container_of(retried, struct client_producer, retried);
    bool is_first = producer->part_count == 0;
    uint32_t count = 0;
    client_result result = client_partitions_of(response, &count);
    rt_timer_after(&producer->again, PARTITIONS_REFRESH_S * RT_NS_PER_S);
    if (is_first && result) {
        fail(producer, result, response->text);
        return tell(producer);
    }
    if (is_first) {
        producer->partitions = count;
        if (!producer->options.adopts_schema) return parts_open(producer);
        rt_timer_cancel(&producer->again);
        client_retried_start(retried, producer->client, schema_ask, schema_known);
    } else if (producer->partitions && count > producer->partitions) {
        producer->partitions = count;
        parts_add(producer, count);
    }
}

static void partitions_again(struct rt_timer *timer) {
    struct client_producer *producer = rt_container_of(timer, struct client_producer, again);
    if (producer->partitions)
        client_retried_start(&producer->retried, producer->client, partitions_ask,
                             partitions_known);
}

static void options_complete(struct client_producer_options *options, struct rt_arena *arena) {
    options->name = rt_arena_optional_text(arena, options->name);
    options->initial_subscription = rt_arena_optional_text(arena, options->initial_subscription);
    options->properties =
        client_properties_copy(arena, options->properties, options->properties_count);
    options->schema = client_schema_copy(arena, options->schema);
    if (!options->batch_messages_max) options->batch_messages_max = 1000;
    if (!options->batch_bytes_max) options->batch_bytes_max = 128 << 10;
    if (!options->batch_delay_us) options->batch_delay_us = 1000;
    if (!options->pending_max) options->pending_max = 1000;
    if (!options->pending_bytes_max) options->pending_bytes_max = 64 << 20;
    if (!options->send_timeout_ms) options->send_timeout_ms = 30000;
}

static void over_run(struct rt_task *task) {
    drop(rt_container_of(task, struct client_producer, over));
}

struct client_producer *client_producer_open(struct client *client,
                                             const struct client_producer_options *options,
                                             struct client_producer_owner *owner) {
    struct client_producer *producer = RT_NEW(struct client_producer);
    struct rt_buf topic = {0};
    client_topic_complete(options->topic, &topic);
    producer->client = client;
    producer->owner = owner;
    producer->options = *options;
    producer->topic = rt_strdup((const char *)topic.data);
    producer->holds = 1;
    options_complete(&producer->options, &producer->arena);
    rt_list_init(&producer->idle_flushes);
    rt_task_init(&producer->idle, idle_run, "client.flush");
    rt_task_init(&producer->over, over_run, "client.producer");
    rt_timer_init(&producer->again, client->loop, partitions_again, "client.partitions");
    client->user_count++;
    if (options->has_no_partitions)
        parts_open(producer);
    else
        client_retried_start(&producer->retried, client, partitions_ask, partitions_known);
    rt_buf_fini(&topic);
    return producer;
}

// CLOSING

static void drop(struct client_producer *producer) {
    struct client *client = producer->client;
    if (--producer->holds) return;
    rt_free(producer->parts);
    rt_free(producer->topic);
    rt_arena_fini(&producer->arena);
    client->user_count--;
    rt_defer(client->loop, producer->closed);
    rt_free(producer);
}

void client_producer_close(struct client_producer *producer, struct rt_task *closed) {
    assert(!producer->is_closing);
    producer->is_closing = true;
    producer->is_open = false;
    producer->closed = closed;
    client_retried_cancel(&producer->retried);
    rt_timer_cancel(&producer->again);
    for (uint32_t i = 0; i < producer->part_count; i++)
        client_sender_close(&producer->parts[i]->sender);
    rt_defer(producer->client->loop, &producer->over);  // runs after idle flushes
}

// SENDING

static uint32_t single_choose(struct client_producer *producer) {
    struct rt_random *random = rt_loop_random(producer->client->loop);
    if (!producer->has_chosen)
        producer->at = (uint32_t)rt_random_below(random, producer->routed_count);
    producer->has_chosen = true;
    return producer->at;
}

static uint32_t route(struct client_producer *producer, const struct client_payload *payload) {
    if (payload->has_partition) return payload->partition;
    if (producer->routed_count <= 1) return 0;
    if (payload->has_key)
        return client_route(producer->options.hashing, payload->key, producer->routed_count);
    if (producer->options.routing == CLIENT_ROUTE_SINGLE) return single_choose(producer);
    if (producer->parts[producer->at]->sender.batch.count == 0)
        producer->at = (producer->at + 1) % producer->routed_count;
    return producer->at;
}

client_result client_producer_send(struct client_producer *producer,
                                   const struct client_payload *payload, struct client_send *send,
                                   client_sent_fn *done) {
    if (!producer->is_open) return CLIENT_CLOSED;
    if (payload->has_partition && payload->partition >= producer->routed_count)
        return CLIENT_INVALID;
    *send = (struct client_send){.done = done, .index = -1};
    rt_list_init(&send->link);
    return client_sender_send(&producer->parts[route(producer, payload)]->sender, payload, send);
}

client_result client_producer_send_batch(struct client_producer *producer,
                                         const struct client_payload *payloads, size_t count,
                                         struct client_send *send, client_sent_fn *done) {
    if (!producer->is_open) return CLIENT_CLOSED;
    assert(count && !payloads->has_partition);
    *send = (struct client_send){.done = done, .index = -1};
    return client_sender_send_batch(&producer->parts[route(producer, payloads)]->sender, payloads,
                                    count, send);
}

client_result client_producer_send_entry(struct client_producer *producer,
                                         const struct client_entry *entry, struct client_send *send,
                                         client_sent_fn *done) {
    if (!producer->is_open) return CLIENT_CLOSED;
    if (producer->partitions && !entry->is_final) return CLIENT_INVALID;
    assert(entry->partition < producer->part_count);
    send->done = done;
    rt_list_init(&send->link);
    return client_sender_send_entry(&producer->parts[entry->partition]->sender, entry, send);
}

void client_txn_prepare(struct client_txn *txn, struct client_producer *producer) {
    for (uint32_t i = 0; i < producer->part_count; i++)
        client_txn_join(txn, producer->parts[i]->sender.link.topic, NULL, NULL);
}

void client_producer_add_schema(struct client_producer *producer,
                                const struct proto_pulsar_schema *schema,
                                struct client_schema_call *call) {
    assert(producer->part_count);
    client_sender_add_schema(&producer->parts[0]->sender, schema, call);
}

uint32_t client_producer_partitions(const struct client_producer *producer) {
    return producer->partitions;
}

const char *client_producer_name(const struct client_producer *producer) {
    return (const char *)producer->parts[0]->sender.name.data;
}

uint32_t client_producer_replication_level(const struct client_producer *producer) {
    return producer->parts[0]->sender.replication_level;
}

bool client_producer_is_unretained(const struct client_producer *producer) {
    for (uint32_t i = 0; i < producer->part_count; i++) {
        if (producer->parts[i]->sender.is_unretained) return true;
    }
    return false;
}

int64_t client_producer_last_sequence(const struct client_producer *producer) {
    int64_t last = -1;
    for (uint32_t i = 0; i < producer->part_count; i++) {
        int64_t of_part = producer->parts[i]->sender.last_acknowledged;
        if (of_part > last) last = of_part;
    }
    return last;
}
