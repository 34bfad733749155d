#include "client/consumer.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "client/dead_letters.h"
#include "client/receiver.h"
#include "client/transaction_parts.h"
#include "runtime/text/pattern.h"

enum { TOPICS_REFRESH_S = 60, PATTERN_PARTS = 2 };

struct part {
    struct client_receiver receiver;
    struct client_consumer *consumer;
};

// A requested topic. It may have partitions, and get more later.
struct wanted {
    struct client_retried_request retried;
    struct client_consumer *consumer;
    char *topic;
    uint32_t partitions;
    bool is_known;
};

struct client_consumer {
    struct client *client;
    struct client_consumer_options options;
    struct client_consumer_owner *owner;
    struct rt_arena arena;  // strings of the options
    struct wanted *wanted;
    struct client_retried_request listing;  // topics of the namespace, for a pattern
    struct rt_pattern *pattern;
    struct rt_bytes space;  // namespace of the pattern
    bool is_fleeting;       // the pattern is for non-persistent topics
    struct rt_timer again;
    struct part **parts;
    uint32_t part_count;
    struct rt_list ready;  // receivers that may have messages
    uint32_t opening, holds;
    bool is_reader, was_opened, is_closing, was_called;
    client_result failure;
    char why[RT_WHY_SIZE];
    struct client_dead_letters *letters;  // NULL: no dead letter topic
    struct client_dead_letters_owner letters_owner;
    struct rt_task over, start, letters_closed;
    struct rt_task *closed;
};

// OPENING

static void maybe_tell(struct client_consumer *consumer) {
    if (consumer->was_opened || consumer->is_closing) return;
    if (consumer->opening && !consumer->failure) return;
    consumer->was_opened = true;
    consumer->owner->opened(consumer->owner, consumer->failure, consumer->why);
    bool has_waited = !rt_list_is_empty(&consumer->ready) && !consumer->was_called;
    if (!has_waited || consumer->is_closing || consumer->failure) return;
    consumer->was_called = true;
    consumer->owner->arrived(consumer->owner);
}

static void opening_over(struct client_consumer *consumer, client_result result, const char *why) {
    if (consumer->opening) consumer->opening--;
    if (result && !consumer->failure && !consumer->was_opened) {
        consumer->failure = result;
        snprintf(consumer->why, sizeof(consumer->why), "%s", why);
    }
    maybe_tell(consumer);
}

static struct client_consumer *consumer_of(struct client_receiver *receiver) {
    return rt_container_of(receiver, struct part, receiver)->consumer;
}

static void on_opened(struct client_receiver *receiver, client_result result, const char *why) {
    struct client_consumer *consumer = consumer_of(receiver);
    bool is_late =
        consumer->pattern && result == client_result_of(PROTO_PULSAR_ERR_TOPIC_NOT_FOUND);
    opening_over(consumer, is_late ? CLIENT_OK : result, why);  // deleted after it was listed
}

static void on_arrived(struct client_receiver *receiver) {
    struct client_consumer *consumer = consumer_of(receiver);
    if (!rt_list_is_linked(&receiver->ready)) rt_list_push_back(&consumer->ready, &receiver->ready);
    if (consumer->was_called || consumer->is_closing || !consumer->was_opened) return;
    consumer->was_called = true;
    consumer->owner->arrived(consumer->owner);
}

static void on_activated(struct client_receiver *receiver, bool is_active) {
    struct client_consumer *consumer = consumer_of(receiver);
    if (consumer->owner->activated && !consumer->is_closing)
        consumer->owner->activated(consumer->owner, receiver->link.topic, is_active);
}

// Notifies the application when the last topic is lost, or any with `ends_with_topic`.
static void on_ended(struct client_receiver *receiver, client_result result, const char *why) {
    struct client_consumer *consumer = consumer_of(receiver);
    bool goes_on = consumer->pattern && !client_result_denies(result);  // other topics may appear
    if (consumer->options.ends_with_topic && !consumer->was_opened)
        return opening_over(consumer, result, why);
    if (goes_on || consumer->is_closing || !consumer->owner->ended) return;
    for (uint32_t i = 0; i < consumer->part_count && !consumer->options.ends_with_topic; i++) {
        if (!consumer->parts[i]->receiver.is_gone) return;
    }
    consumer->owner->ended(consumer->owner, result, why);
}

static void drop(struct client_consumer *consumer);

static void on_closed(struct client_receiver *receiver) {
    struct part *part = rt_container_of(receiver, struct part, receiver);
    struct client_consumer *consumer = part->consumer;
    rt_list_remove(&receiver->ready);
    client_receiver_fini(receiver);
    consumer->parts[receiver->source] = NULL;
    rt_free(part);
    drop(consumer);
}

static const struct client_receiver_events receiver_events = {.opened = on_opened,
                                                              .arrived = on_arrived,
                                                              .activated = on_activated,
                                                              .closed = on_closed,
                                                              .ended = on_ended};

static void part_add(struct client_consumer *consumer, const char *topic, bool is_partition) {
    const struct client_consumer_options *options = &consumer->options;
    struct part *part = RT_NEW(struct part);
    uint32_t share = options->queue_size_all / (consumer->part_count + 1);
    consumer->parts =
        rt_realloc(consumer->parts, (consumer->part_count + 1) * sizeof(consumer->parts[0]));
    part->consumer = consumer;
    part->receiver.is_partition = is_partition;
    part->receiver.source = consumer->part_count;
    part->receiver.queue_size = options->queue_size < share ? options->queue_size : share;
    if (!part->receiver.queue_size) part->receiver.queue_size = 1;
    consumer->parts[consumer->part_count++] = part;
    consumer->holds++;
    if (!consumer->was_opened) consumer->opening++;
    client_receiver_open(&part->receiver, consumer->client, topic, consumer->is_reader, options,
                         &receiver_events);
}

// TOPICS BY NAME

static void partitions_ask(struct client_retried_request *retried,
                           struct proto_pulsar_command *command) {
    const struct wanted *wanted = rt_container_of(retried, struct wanted, retried);
    const bool creates = !wanted->is_known && !wanted->consumer->options.expects_topic;
    client_partitions_request(retried, wanted->topic, creates, command);
}

static void partitions_known(struct client_retried_request *retried,
                             const struct client_response *response) {
    struct wanted *wanted = rt_container_of(retried, struct wanted, retried);
    struct client_consumer *consumer = wanted->consumer;
    struct rt_buf name = {0};
    uint32_t count = 0;
    client_result result = client_partitions_of(response, &count);
    if (!wanted->is_known && result) return opening_over(consumer, result, response->text);
    if (!wanted->is_known && !count) part_add(consumer, wanted->topic, false);
    for (; wanted->partitions < count; wanted->partitions++) {
        rt_buf_clear(&name);
        rt_buf_print(&name, "%s-partition-%u", wanted->topic, wanted->partitions);
        rt_buf_append(&name, RT_BYTES("", 1));
        part_add(consumer, (const char *)name.data, true);
    }
    rt_buf_fini(&name);
    if (wanted->is_known) return;
    wanted->is_known = true;
    opening_over(consumer, CLIENT_OK, "");
}

static void wanted_start(struct client_consumer *consumer) {
    const struct client_consumer_options *options = &consumer->options;
    struct rt_buf full = {0};
    if (!options->topic_count)
        return opening_over(consumer, CLIENT_INVALID, "there is no topic to subscribe to");
    consumer->wanted = rt_alloc_zero(options->topic_count, sizeof(consumer->wanted[0]));
    for (size_t i = 0; i < options->topic_count; i++) {
        struct wanted *wanted = &consumer->wanted[i];
        rt_buf_clear(&full);
        client_topic_complete(options->topics[i], &full);
        wanted->topic = rt_strdup((const char *)full.data);
        wanted->consumer = consumer;
        consumer->opening++;
    }
    for (size_t i = 0; i < options->topic_count; i++)
        client_retried_start(&consumer->wanted[i].retried, consumer->client, partitions_ask,
                             partitions_known);
    rt_buf_fini(&full);
}

// TOPICS BY PATTERN: tenant/namespace/expression; persistent topics if no scheme is before it

static const char persistent[] = "persistent://", non_persistent[] = "non-persistent://";

static void listing_ask(struct client_retried_request *retried,
                        struct proto_pulsar_command *command) {
    struct client_consumer *consumer = rt_container_of(retried, struct client_consumer, listing);
    enum proto_pulsar_topics_mode mode =
        consumer->is_fleeting ? PROTO_PULSAR_TOPICS_NON_PERSISTENT : PROTO_PULSAR_TOPICS_PERSISTENT;
    *command = (struct proto_pulsar_command){.type = PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE,
                                             .topics = {.request_id = retried->request.id,
                                                        .namespace = consumer->space,
                                                        .mode = mode,
                                                        .has_mode = true}};
}

static bool has_topic(const struct client_consumer *consumer, const char *topic) {
    for (uint32_t i = 0; i < consumer->part_count; i++) {
        const struct part *part = consumer->parts[i];
        if (part && !part->receiver.is_gone && strcmp(part->receiver.link.topic, topic) == 0)
            return true;
    }
    return false;
}

// The expression applies to tenant/namespace/topic, without the partition suffix.
static bool is_matching(const struct client_consumer *consumer, struct rt_bytes topic) {
    static const char mark[] = "-partition-";
    const char *scheme = consumer->is_fleeting ? non_persistent : persistent;
    if (!rt_bytes_starts_with(topic, rt_bytes_of(scheme))) return false;
    topic = rt_bytes_skip(topic, strlen(scheme));
    size_t end = topic.size;
    while (end && topic.data[end - 1] >= '0' && topic.data[end - 1] <= '9') end--;
    if (end < topic.size && end > strlen(mark) &&
        rt_bytes_starts_with(rt_bytes_skip(topic, end - strlen(mark)), rt_bytes_of(mark)))
        topic.size = end - strlen(mark);
    return rt_pattern_matches(consumer->pattern, topic);
}

static void listed(struct client_retried_request *retried, const struct client_response *response) {
    struct client_consumer *consumer = rt_container_of(retried, struct client_consumer, listing);
    const struct proto_pulsar_topics_response *list;
    rt_timer_after(&consumer->again, TOPICS_REFRESH_S * RT_NS_PER_S);
    if (response->result) return opening_over(consumer, response->result, response->text);
    if (response->command->type != PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE)
        return opening_over(consumer, CLIENT_PROTOCOL, "the response does not match the request");
    list = &response->command->topics_response;
    for (size_t i = 0; i < list->topics_count; i++) {
        char *topic = rt_arena_text(&consumer->arena, list->topics[i]);
        if (is_matching(consumer, list->topics[i]) && !has_topic(consumer, topic))
            part_add(consumer, topic, false);
    }
    opening_over(consumer, CLIENT_OK, "");
}

static void topics_again(struct rt_timer *timer) {
    struct client_consumer *consumer = rt_container_of(timer, struct client_consumer, again);
    if (consumer->pattern) {
        client_retried_start(&consumer->listing, consumer->client, listing_ask, listed);
        return;
    }
    for (size_t i = 0; i < consumer->options.topic_count; i++) {
        struct wanted *wanted = &consumer->wanted[i];
        bool may_grow =
            wanted->partitions || (wanted->is_known && consumer->options.awaits_partitions);
        if (may_grow && !wanted->retried.request.channel)
            client_retried_start(&wanted->retried, consumer->client, partitions_ask,
                                 partitions_known);
    }
    rt_timer_after(timer, TOPICS_REFRESH_S * RT_NS_PER_S);
}

static void pattern_start(struct client_consumer *consumer) {
    const char *text = consumer->options.pattern;
    struct rt_why why = {{0}};
    consumer->is_fleeting = strncmp(text, non_persistent, strlen(non_persistent)) == 0;
    if (consumer->is_fleeting)
        text += strlen(non_persistent);
    else if (strncmp(text, persistent, strlen(persistent)) == 0)
        text += strlen(persistent);
    const char *slash = strchr(text, '/');
    slash = slash ? strchr(slash + 1, '/') : NULL;
    consumer->opening++;
    if (!slash)
        return opening_over(consumer, CLIENT_INVALID,
                            "a pattern is written tenant/namespace/expression");
    if (rt_pattern_open(text, &consumer->pattern, &why))
        return opening_over(consumer, CLIENT_INVALID, why.text);
    consumer->space = RT_BYTES(text, (size_t)(slash - text));
    client_retried_start(&consumer->listing, consumer->client, listing_ask, listed);
}

// DEAD LETTERS

static struct client_receiver *receiver_at(const struct client_consumer *consumer,
                                           const struct client_id *id) {
    if (id->source >= consumer->part_count || !consumer->parts[id->source]) return NULL;
    return consumer->is_closing ? NULL : &consumer->parts[id->source]->receiver;
}

static void letter_settled(struct client_dead_letters_owner *owner, const struct client_id *id,
                           bool is_stored) {
    struct client_consumer *consumer =
        rt_container_of(owner, struct client_consumer, letters_owner);
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (receiver && is_stored) client_receiver_ack(receiver, id);
    if (receiver && !is_stored) client_receiver_negative_ack(receiver, id);
}

static void letters_closed(struct rt_task *task) {
    drop(rt_container_of(task, struct client_consumer, letters_closed));
}

// Returns false if the options are invalid; the error is reported by `opened`.
static bool letters_open(struct client_consumer *consumer) {
    const struct client_consumer_options *options = &consumer->options;
    const char *topic = options->dead_letter_topic, *fault = NULL;
    bool is_shared =
        options->type == PROTO_PULSAR_SUB_SHARED || options->type == PROTO_PULSAR_SUB_KEY_SHARED;
    struct rt_buf full = {0};
    if (!options->redeliver_max) return true;
    if (!is_shared) fault = "only Shared and Key_Shared subscriptions have dead letters";
    if (!topic && options->topic_count != 1) fault = "the topic of the dead letters is not known";
    if (fault) {
        consumer->opening++;
        opening_over(consumer, CLIENT_INVALID, fault);
        return false;
    }
    if (!topic) {
        client_topic_complete(options->topics[0], &full);
        topic = rt_arena_print(&consumer->arena, "%s-%s-DLQ", (const char *)full.data,
                               options->subscription);
        rt_buf_fini(&full);
    }
    consumer->letters_owner.settled = letter_settled;
    consumer->letters = client_dead_letters_new(consumer->client, topic, options->subscription,
                                                &consumer->letters_owner);
    return true;
}

// OPENING AND CLOSING

static void start_run(struct rt_task *task) {
    struct client_consumer *consumer = rt_container_of(task, struct client_consumer, start);
    if (!consumer->is_closing) {
        rt_timer_after(&consumer->again, TOPICS_REFRESH_S * RT_NS_PER_S);
        bool is_possible = letters_open(consumer);
        if (is_possible && consumer->options.pattern) pattern_start(consumer);
        if (is_possible && !consumer->options.pattern) wanted_start(consumer);
    }
    drop(consumer);
}

static void options_copy(struct client_consumer_options *options, struct rt_arena *arena) {
    const char **topics = rt_arena_zero(arena, options->topic_count + 1, sizeof(*topics));
    for (size_t i = 0; i < options->topic_count; i++)
        topics[i] = rt_arena_text(arena, rt_bytes_of(options->topics[i]));
    options->topics = topics;
    options->properties =
        client_properties_copy(arena, options->properties, options->properties_count);
    options->schema = client_schema_copy(arena, options->schema);
    if (options->pattern) options->pattern = rt_arena_text(arena, rt_bytes_of(options->pattern));
    if (options->name) options->name = rt_arena_text(arena, rt_bytes_of(options->name));
    if (options->dead_letter_topic)
        options->dead_letter_topic = rt_arena_text(arena, rt_bytes_of(options->dead_letter_topic));
    if (options->subscription)
        options->subscription = rt_arena_text(arena, rt_bytes_of(options->subscription));
    if (!options->queue_size) options->queue_size = 1000;
    if (!options->queue_size_all) options->queue_size_all = 50000;
    if (!options->ack_delay_ms) options->ack_delay_ms = 100;
    if (!options->ack_count_max) options->ack_count_max = 1000;
    if (!options->negative_delay_ms) options->negative_delay_ms = 60000;
}

static void over_run(struct rt_task *task) {
    drop(rt_container_of(task, struct client_consumer, over));
}

struct client_consumer *client_consumer_open(struct client *client,
                                             const struct client_consumer_options *options,
                                             struct client_consumer_owner *owner) {
    struct client_consumer *consumer = RT_NEW(struct client_consumer);
    consumer->client = client;
    consumer->options = *options;
    consumer->owner = owner;
    consumer->is_reader = options->subscription == NULL;
    consumer->holds = 2;  // released by `start` and `over`
    options_copy(&consumer->options, &consumer->arena);
    if (consumer->is_reader) {
        uint64_t number = rt_random_u64(rt_loop_random(client->loop));
        consumer->options.subscription =
            rt_arena_print(&consumer->arena, "reader-%010llx", (unsigned long long)(number >> 24));
        consumer->options.type = PROTO_PULSAR_SUB_EXCLUSIVE;
    }
    rt_list_init(&consumer->ready);
    rt_task_init(&consumer->start, start_run, "client.consumer");
    rt_task_init(&consumer->over, over_run, "client.consumer");
    rt_timer_init(&consumer->again, client->loop, topics_again, "client.topics");
    client->user_count++;
    rt_defer(client->loop, &consumer->start);
    return consumer;
}

static void drop(struct client_consumer *consumer) {
    struct client *client = consumer->client;
    if (--consumer->holds) return;
    for (size_t i = 0; consumer->wanted && i < consumer->options.topic_count; i++)
        rt_free(consumer->wanted[i].topic);
    rt_free(consumer->wanted);
    rt_free(consumer->parts);
    rt_pattern_free(consumer->pattern);
    rt_arena_fini(&consumer->arena);
    client->user_count--;
    rt_defer(client->loop, consumer->closed);
    rt_free(consumer);
}

void client_consumer_close(struct client_consumer *consumer, struct rt_task *closed) {
    assert(!consumer->is_closing);
    consumer->is_closing = true;
    consumer->closed = closed;
    rt_timer_cancel(&consumer->again);
    client_retried_cancel(&consumer->listing);
    for (size_t i = 0; consumer->wanted && i < consumer->options.topic_count; i++)
        client_retried_cancel(&consumer->wanted[i].retried);
    for (uint32_t i = 0; i < consumer->part_count; i++) {
        if (consumer->parts[i]) client_receiver_close(&consumer->parts[i]->receiver);
    }
    if (consumer->letters) {
        consumer->holds++;
        rt_task_init(&consumer->letters_closed, letters_closed, "client.consumer");
        client_dead_letters_close(consumer->letters, &consumer->letters_closed);
    }
    rt_defer(consumer->client->loop, &consumer->over);
}

void client_consumer_abandon(struct client_consumer *consumer) {
    for (uint32_t i = 0; i < consumer->part_count; i++) {
        if (consumer->parts[i]) consumer->parts[i]->receiver.link.is_abandoned = true;
    }
}

// MESSAGES

const struct client_message *client_consumer_take(struct client_consumer *consumer) {
    while (!rt_list_is_empty(&consumer->ready)) {
        struct client_receiver *receiver =
            rt_container_of(rt_list_pop_front(&consumer->ready), struct client_receiver, ready);
        const struct client_message *message = client_receiver_take(receiver);
        if (!message) continue;
        rt_list_push_back(&consumer->ready, &receiver->ready);  // round-robin between topics
        if (message->is_too_large || message->is_damaged) return message;
        if (consumer->letters && message->redelivery_count >= consumer->options.redeliver_max &&
            !client_acks_has(&receiver->acks, &message->id))
            client_dead_letters_remember(consumer->letters, message);
        return message;
    }
    consumer->was_called = false;
    return NULL;
}

size_t client_consumer_release(struct client_consumer *consumer) {
    if (rt_list_is_empty(&consumer->ready)) return 0;
    return client_receiver_release(
        rt_container_of(consumer->ready.prev, struct client_receiver, ready));
}

void client_consumer_ack(struct client_consumer *consumer, const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (consumer->letters) client_dead_letters_forget(consumer->letters, id);
    if (receiver) client_receiver_ack(receiver, id);
}

void client_txn_ack(struct client_txn *txn, struct client_consumer *consumer,
                    const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (consumer->letters) client_dead_letters_forget(consumer->letters, id);
    client_txn_hold(txn);
    if (receiver) client_receiver_ack_in(receiver, id, txn);
    client_txn_complete_one(txn, receiver ? CLIENT_OK : CLIENT_CLOSED);
}

void client_consumer_ack_up_to(struct client_consumer *consumer, const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    bool is_ordered = consumer->options.type == PROTO_PULSAR_SUB_EXCLUSIVE ||
                      consumer->options.type == PROTO_PULSAR_SUB_FAILOVER;
    if (receiver && is_ordered) client_receiver_ack_up_to(receiver, id);
}

void client_consumer_negative_ack(struct client_consumer *consumer, const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (consumer->letters && client_dead_letters_send(consumer->letters, id)) return;
    if (receiver) client_receiver_negative_ack(receiver, id);
}

void client_consumer_redeliver_one(struct client_consumer *consumer, const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (consumer->letters && client_dead_letters_send(consumer->letters, id)) return;
    if (receiver) client_receiver_redeliver_one(receiver, id, false);
}

void client_consumer_abandon_one(struct client_consumer *consumer, const struct client_id *id) {
    struct client_receiver *receiver = receiver_at(consumer, id);
    if (receiver) client_receiver_redeliver_one(receiver, id, true);
}

bool client_consumer_is_at_end(const struct client_consumer *consumer) {
    for (uint32_t i = 0; i < consumer->part_count; i++) {
        if (consumer->parts[i] && !consumer->parts[i]->receiver.is_at_end) return false;
    }
    return consumer->part_count != 0;
}

void client_consumer_set_paused(struct client_consumer *consumer, bool is_paused) {
    for (uint32_t i = 0; i < consumer->part_count; i++)
        client_receiver_set_paused(&consumer->parts[i]->receiver, is_paused);
}

void client_consumer_redeliver(struct client_consumer *consumer) {
    for (uint32_t i = 0; i < consumer->part_count; i++)
        client_receiver_redeliver(&consumer->parts[i]->receiver);
}

// REQUESTS

// Sends a request for all topics, or only for the topic of the id.
static void ask(struct client_consumer *consumer, enum client_subscription_request_kind kind,
                const struct client_id *id, uint64_t time_ms,
                struct client_combined_call combined) {
    struct client_combined_call *whole = RT_NEW(struct client_combined_call);
    bool is_of_one = id && id->ledger >= 0 && id->ledger != INT64_MAX;
    *whole = combined;
    whole->left = 1;
    for (uint32_t i = 0; i < consumer->part_count; i++) {
        if (consumer->parts[i]->receiver.is_gone) continue;
        if (!is_of_one || i == id->source)
            client_receiver_ask(&consumer->parts[i]->receiver, kind, id, time_ms, whole);
    }
    if (whole->left == 1)  // a pattern without matching topics
        client_combined_call_end_later(whole, consumer->client->loop);
    else
        whole->left--;
}

// Returns why the broker would not store this acknowledgement, or NULL.
static const char *storing_fault(const struct client_consumer *consumer,
                                 const struct client_id *id) {
    const struct client_receiver *receiver = receiver_at(consumer, id);
    if (!receiver) return "the message is of no topic of this consumer";
    if (consumer->is_reader) return "a reader has no stored position";
    if (id->batch_index >= 0 && id->batch_size > 1 && !consumer->options.acks_within_batches)
        return "the consumer acknowledges only whole batches";
    return NULL;
}

void client_consumer_ack_stored(struct client_consumer *consumer, const struct client_id *id,
                                struct client_call *call) {
    struct client_combined_call *combined = RT_NEW(struct client_combined_call);
    const char *fault = storing_fault(consumer, id);
    combined->call = call;
    client_consumer_ack(consumer, id);
    if (!fault) return client_receiver_ask(receiver_at(consumer, id), ASK_STORE, id, 0, combined);
    combined->left = 1;
    combined->result = CLIENT_INVALID;
    snprintf(combined->why, sizeof(combined->why), "%s", fault);
    client_combined_call_end_later(combined, consumer->client->loop);
}

void client_consumer_seek(struct client_consumer *consumer, const struct client_id *id,
                          struct client_call *call) {
    ask(consumer, ASK_SEEK, id, 0, (struct client_combined_call){.call = call});
}

void client_consumer_seek_time(struct client_consumer *consumer, uint64_t publish_time_ms,
                               struct client_call *call) {
    ask(consumer, ASK_SEEK_TIME, NULL, publish_time_ms,
        (struct client_combined_call){.call = call});
}

void client_consumer_unsubscribe(struct client_consumer *consumer, struct client_call *call) {
    ask(consumer, ASK_UNSUBSCRIBE, NULL, 0, (struct client_combined_call){.call = call});
}

void client_consumer_has_more(struct client_consumer *consumer, struct client_more *more) {
    ask(consumer, ASK_LAST, NULL, 0, (struct client_combined_call){.more = more});
}

uint64_t client_reader_omissions(const struct client_consumer *reader) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < reader->part_count; i++) {
        const struct part *part = reader->parts[i];
        if (part) count += part->receiver.unreadable_count + part->receiver.assembly.lost_count;
    }
    return count;
}
