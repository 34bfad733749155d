// What Pulsar's readers and new subscriptions get of chunked messages around the log start.
#include <stdio.h>
#include <string.h>

#include "broker/topic/chunks.h"
#include "broker/topic/entry.h"
#include "client/consumer.h"
#include "proto/pulsar/metadata_fields.h"
#include "tests/sim/kafka/reading.h"

enum { METADATA_SIZE = 25, ENTRY_SIZE_MAX = 48 };

static struct broker_topic *the_topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void begin(void) {
    BEGIN(SIM_KAFKA_FLAGS, KEEPS_ALL, "--activeConsumerFailoverDelayTimeMillis=0");
}

static void numbered_begin(void) {
    begin();
    cr_assert_eq(reading_offset_at(SIM_KAFKA_LATEST), 0);
}

// PUBLISHING

struct half {
    struct broker_publish publish;
    struct broker_topic *topic;
    uint8_t letter;
    uint16_t serial;
    rt_err err;
    bool is_stored;
};

static void on_stored(struct broker_publish *stored, rt_err err) {
    rt_container_of(stored, struct half, publish)->err = err;
    rt_container_of(stored, struct half, publish)->is_stored = true;
}

static void half_publish(void *argument) {
    struct half *half = argument;
    const uint8_t name[] = {1, half->letter | 0x20};
    struct rt_slab *slab = rt_slab_get(rt_loop_slabs(half->topic->loop), ENTRY_SIZE_MAX, NULL);
    struct rt_writer w = rt_writer_over(slab->data, ENTRY_SIZE_MAX);
    const uint64_t now_ms = broker_stats_now_ms(half->topic->topics);
    rt_write_be32(&w, (uint32_t)(METADATA_SIZE - 1 + proto_pb_varint_size(now_ms)));
    // The producer's name, the sequence id, the time of publishing, two chunks and two bytes.
    rt_write_bytes(&w, RT_BYTES_LITERAL("\x0a\1p\x10\1\x18"));
    rt_write_varint(&w, now_ms);
    rt_write_bytes(&w, RT_BYTES_LITERAL("\xd8\1\2\xe0\1\2"));
    rt_write_varint(&w, PROTO_METADATA_PARTITION_KEY << 3 | PROTO_PB_LENGTH);
    rt_write_bytes(&w, RT_BYTES(name, sizeof(name)));
    rt_write_varint(&w, PROTO_METADATA_UUID << 3 | PROTO_PB_LENGTH);
    rt_write_u8(&w, 3);
    rt_write_u8(&w, name[1]);
    rt_write_be16(&w, half->serial);
    rt_write_varint(&w, PROTO_METADATA_CHUNK_ID << 3 | PROTO_PB_VARINT);
    rt_write_u8(&w, half->letter != name[1]);
    rt_write_u8(&w, half->letter);
    struct rt_slice entry = {slab, slab->data, w.written};
    struct broker_entry_facts facts;
    cr_assert(!broker_entry_facts(rt_slice_bytes(entry), &facts));
    broker_producer_publish(half->topic->admission.named, &half->publish, &facts, entry, on_stored);
    rt_slice_drop(&entry);
}

static rt_err half_store(char letter) {
    static uint16_t serial;
    struct half half = {.topic = the_topic(), .letter = (uint8_t)letter};
    if (letter == 'x') half.serial = ++serial;
    cluster_run(half.topic->loop, half_publish, &half);
    cluster_await(&half.is_stored);
    return half.err;
}

// Each character is an entry: "a" and "A" are the first and last chunk of a message, "-" is none.
// Each "x" begins another message, which never ends.
static void store(const char *log) {
    for (; *log; log++) {
        if (*log == '-')
            publish("k=-");
        else
            cr_assert_eq(half_store(*log), RT_OK);
    }
}

// CONSUMING

static struct user {
    struct client_consumer_options options;
    struct client *client;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct rt_task closed;
    bool is_closed;
    char text[CLUSTER_TEXT_SIZE];
} user;

static void on_opened(struct client_consumer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert(!result, "%s", why);
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *at; (at = client_consumer_take(user.consumer));) {
        memcpy(user.text + strlen(user.text), at->data.data, at->data.size);
        if (user.options.subscription) client_consumer_ack(user.consumer, &at->id);
    }
}

static void user_open(void *unused) {
    static const char *const topic = TOPIC;
    const struct client_options options = {.service_url = "pulsar://x1:6650"};
    (void)unused;
    user.options.topics = &topic;
    user.options.topic_count = 1;
    user.options.start = CLIENT_EARLIEST;
    user.options.initial = PROTO_PULSAR_INITIAL_EARLIEST;
    cr_assert(!client_open(cluster.user_loop, &options, &user.client, NULL));
    user.consumer = client_consumer_open(user.client, &user.options, &user.owner);
}

static void on_client_closed(struct rt_task *task) {
    (void)task;
    user.is_closed = true;
}

static void on_consumer_closed(struct rt_task *task) {
    rt_task_init(task, on_client_closed, "test.client_closed");
    client_close(user.client, task);
}

static void user_close(void *unused) {
    (void)unused;
    rt_task_init(&user.closed, on_consumer_closed, "test.consumer_closed");
    client_consumer_close(user.consumer, &user.closed);
}

// Returns the payloads that a consumer gets from the earliest position on.
static const char *received(struct client_consumer_options options) {
    user = (struct user){options, .owner = {.opened = on_opened, .arrived = on_arrived}};
    cluster_run(cluster.user_loop, user_open, NULL);
    cluster_pass_ms(300);
    cluster_run(cluster.user_loop, user_close, NULL);
    cluster_await(&user.is_closed);
    return user.text;
}
#define RECEIVED(...) received((struct client_consumer_options){__VA_ARGS__})

// A fetch that has entries ends where it would have to wait for a scan.
static size_t count_fetched(const struct fetching *(*fetch)(struct broker_fetch_range)) {
    struct broker_fetched got = fetch(EARLIEST())->fetched;
    size_t count = got.count;
    for (; !got.is_at_end; count += got.count) {
        cr_assert_gt(got.count, 0);
        got = fetch(AFTER(got.last))->fetched;
    }
    return count;
}

// TESTS

static const char mixed[] = "a-bA-a-c--B-A-C";

// Returns the messages of `mixed` that end at or behind the offset.
static const char *mixed_from(int start) {
    static char text[sizeof(mixed)];
    char *end = text;
    for (const char *at = mixed + start; *at; at++) {
        if (*at >= 'a') continue;
        if (*at != '-') *end++ = (char)(*at | 0x20);
        *end++ = *at;
    }
    *end = 0;
    return text;
}

Test(sim_cut_chunks, readers_get_exactly_the_messages_that_end_behind_each_log_start) {
    numbered_begin();
    store(mixed);
    for (int start = 1; start < (int)sizeof(mixed); start++) {
        cr_assert_eq(reading_delete_below(start), start);
        // A consumer would not show the first chunk of a deleted message.
        cr_expect_eq(count_fetched(fetch_there), strlen(mixed_from(start)), "%d", start);
        cr_expect_str_eq(RECEIVED(0), mixed_from(start), "%d", start);
    }
    reading_close();
}

Test(sim_cut_chunks, each_subscription_keeps_the_log_start_of_its_creation) {
    enum { STARTS = 20 };  // more than a topic has scans
    static const char rest[] = "--------------------aA";
    char name[CLUSTER_TEXT_SIZE];
    numbered_begin();
    store("b-aB--------------------A");
    for (int i = 0; i < STARTS; i++) {
        cr_assert_eq(reading_delete_below(4 + i), 4 + i);
        (void)snprintf(name, sizeof(name), TOPIC_PATH "/subscription/s%d", i);
        cr_assert_eq(owner_admin("PUT", name, "{\"ledgerId\":-1,\"entryId\":-1}"), 204);
    }
    cr_assert_eq(reading_delete_below(-1), 25);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cluster_pass_ms(5000);
    cr_expect_eq(fetch_here(EARLIEST())->fetched.count, 0);
    for (int i = 0; i < STARTS; i++) {
        (void)snprintf(name, sizeof(name), "s%d", i);
        cr_expect_str_eq(
            RECEIVED(.subscription = name, .type = (enum proto_pulsar_subscription_type)(i % 4)),
            rest + i, "%s", name);
        struct broker_subscription *subscription =
            broker_topic_subscription(the_topic(), rt_bytes_of(name));
        cr_expect_eq(broker_subscription_acks(subscription)->done,
                     broker_ledger_list_last(managed_ledger_spans(the_topic()->log)));
    }
    reading_close();
}

Test(sim_cut_chunks, a_message_may_end_after_the_deletion) {
    numbered_begin();
    store("ab-B-");
    cr_assert_eq(reading_delete_below(-1), 5);
    cr_expect_str_eq(RECEIVED(.subscription = "s"), "");
    store("A");
    cr_expect_str_eq(RECEIVED(.subscription = "s"), "aA");
    reading_close();
}

Test(sim_cut_chunks, a_deletion_hides_the_chunks_of_a_message_that_was_given_up) {
    enum { GIVEN_UP_MS = 610000 };
    numbered_begin();
    store("xab--B-");
    cr_assert_eq(reading_delete_below(4), 4);
    cr_expect_eq(count_fetched(fetch_here), strlen("xab-B-"));
    cluster_pass_ms(GIVEN_UP_MS - 5000);
    store("c");
    cluster_pass_ms(5000);
    cr_expect_eq(count_fetched(fetch_here), strlen("b-B-c"));
    cr_expect_str_eq(RECEIVED(.subscription = "s"), "-bB-");
    cr_assert_eq(reading_delete_below(-1), 8);
    cr_expect_eq(count_fetched(fetch_here), strlen("c"));
    store("C");
    cr_expect_str_eq(RECEIVED(0), "cC");
    reading_close();
}

Test(sim_cut_chunks, too_many_incomplete_messages_hide_no_chunk_that_is_needed) {
    enum { INCOMPLETE = 1000, START = INCOMPLETE + 7 };
    numbered_begin();
    store("acC");
    for (int i = 0; i < INCOMPLETE; i++) store("x");
    store("bdD-AB");
    cr_assert_eq(reading_delete_below(START), START);
    cr_expect_eq(count_fetched(fetch_here), INCOMPLETE + strlen("abAB"));
    reading_close();
}

Test(sim_cut_chunks, chunks_may_be_older_than_the_offsets) {
    begin();
    store("ab-B------A");
    cr_assert_eq(reading_delete_below(10), 10);
    cr_expect_eq(fetch_here(EARLIEST())->fetched.count, 2);
    cr_expect_str_eq(RECEIVED(0), "aA");
    reading_close();
}

Test(sim_cut_chunks, only_the_compacted_ledger_may_have_the_first_chunks) {
    static const char policy[] =
        "{\"kafka.cleanup.policy\":\"compact,delete\",\"kafka.retention.ms\":\"-1\"}";
    numbered_begin();
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/properties", policy), 204);
    store("ab-B--A----");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/compaction", NULL), 204);
    cluster_pass_ms(800000);
    cr_assert_lt(fetch_here(EARLIEST())->fetched.count, 2);
    cr_assert_eq(reading_delete_below(5), 5);
    cr_expect_eq(fetch_here(EARLIEST(.reads_compacted = true))->fetched.count, 3);
    cr_expect_str_eq(RECEIVED(.read_compacted = true), "aA-");
    reading_close();
}

Test(sim_cut_chunks, a_chunk_below_the_log_start_is_not_the_last_message) {
    struct cluster_http http = {.request = "GET " TOPIC_PATH
                                           "/lastMessageId HTTP/1.1\r\nHost: x\r\n"
                                           "Connection: close\r\n\r\n"};
    numbered_begin();
    store("-a");
    cr_assert_eq(reading_delete_below(-1), 2);
    http.broker = cluster_owner(TOPIC);
    cr_assert_eq(cluster_http_send(&http), 200);
    cluster_await(&http.is_closed);
    cr_expect_not_null(strstr(http.received, "\"entryId\":-1"), "%s", http.received);
    reading_close();
}

Test(sim_cut_chunks, the_admin_api_shows_no_deleted_record) {
    char by_id[128];
    numbered_begin();
    store("--a");
    cr_assert_eq(reading_delete_below(-1), 3);
    store("-");
    const struct broker_ledger_list *spans = managed_ledger_spans(the_topic()->log);
    for (uint64_t ordinal = 2; ordinal <= 4; ordinal++) {
        const struct proto_ml_position at = broker_position_of(spans, ordinal);
        snprintf(by_id, sizeof(by_id), TOPIC_PATH "/ledger/%lld/entry/%lld", (long long)at.ledger,
                 (long long)at.entry);
        cr_expect_eq(owner_admin("GET", by_id, NULL), ordinal == 4 ? 200 : 404);
    }
    cr_expect_eq(owner_admin("GET", TOPIC_PATH "/examinemessage?initialPosition=earliest", NULL),
                 200);
    reading_close();
}

// A PRODUCER THAT PAUSES

enum { HOUR_MS = 3600000 };

static void arrival_ignore(struct client_consumer_owner *owner) {
    (void)owner;
}

// Opens a Shared consumer that has room for one message, and takes none by itself.
static const struct broker_subscription *slow_user_open(void) {
    user = (struct user){{.subscription = "s", .type = PROTO_PULSAR_SUB_SHARED, .queue_size = 1},
                         .owner = {.opened = on_opened, .arrived = arrival_ignore}};
    cluster_run(cluster.user_loop, user_open, NULL);
    cluster_pass_ms(300);
    return broker_topic_subscription(the_topic(), rt_bytes_of("s"));
}

static void slow_user_close(void) {
    cluster_run(cluster.user_loop, user_close, NULL);
    cluster_await(&user.is_closed);
    reading_close();
}

static void user_take(void *unused) {
    (void)unused;
    on_arrived(&user.owner);
}

Test(sim_cut_chunks, a_late_chunk_is_refused_by_a_new_owner_too) {
    numbered_begin();
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/subscription/s", NULL), 204);
    store("-a");
    cluster_pass_ms(700000);
    cr_assert_eq(owner_admin("POST", TOPIC_PATH "/subscription/s/skip_all", NULL), 204);
    store("b");
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    cluster_pass_ms(5000);
    store("-");
    cr_expect_eq(half_store('A'), RT_EREFUSED);
    cr_expect_eq(half_store('B'), RT_OK);
    reading_close();
}

Test(sim_cut_chunks, a_late_chunk_is_refused_once_the_first_one_is_sent_alone) {
    numbered_begin();
    const struct broker_subscription *subscription = slow_user_open();
    store("a");
    cluster_pass_ms(HOUR_MS + 5000);
    cr_assert(subscription->pending);
    cr_expect_eq(half_store('A'), RT_EREFUSED);
    slow_user_close();
}

Test(sim_cut_chunks, a_slow_subscription_keeps_the_first_chunk_for_a_late_one_that_is_stored) {
    numbered_begin();
    const struct broker_subscription *subscription = slow_user_open();
    store("a-");
    cluster_pass_ms(HOUR_MS + 5000);
    store("---A");
    cluster_run(cluster.user_loop, user_take, NULL);
    cluster_pass_ms(5000);
    cr_assert_str_eq(user.text, "-");
    cr_expect_eq(broker_chunking_of(subscription)->abandoned.count, 0);
    slow_user_close();
}
