#include "tests/sim/service/fetching.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/service/handles/handle.h"
#include "client/transaction.h"
#include "runtime/digest/crc32c.h"

enum { BATCH_MAX = 8 };

int owner_admin(const char *method, const char *path, const char *body) {
    return cluster_admin(cluster_owner(TOPIC), method, path, body);
}

// THE PRODUCER

static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send sends[BATCH_MAX];
    struct client_call call;
    struct client_txn_beginning beginning;
    struct client_txn *current;
    struct rt_task closed;
    bool is_done;
} user;

static void user_run(void (*body)(void *argument), void *argument) {
    user.is_done = false;
    cluster_run(cluster.user_loop, body, argument);
    cluster_await(&user.is_done);
}

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert(!result, "%s", why);
    user.is_done = true;
}

static void producer_begin(void *argument) {
    const struct client_options options = {
        .service_url = "pulsar://x1:6650,x2:6650", .token = cluster.token, .backoff_max_ms = 1000};
    const struct client_producer_options producer = {
        .topic = TOPIC, .batch_delay_us = 1000000, .send_timeout_ms = RT_NO_TIMEOUT};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &user.client, NULL));
    user.owner = (struct client_producer_owner){.opened = on_opened};
    user.producer = client_producer_open(user.client, &producer, &user.owner);
}

void producer_open(void) {
    memset(&user, 0, sizeof(user));
    user_run(producer_begin, NULL);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    user.is_done = true;
}

static void producer_end(void *argument) {
    (void)argument;
    rt_task_init(&user.closed, on_closed, "test.closed");
    client_producer_close(user.producer, &user.closed);
}

void producer_close(void) {
    user_run(producer_end, NULL);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send;
    (void)id;
    cr_assert(!result, "%s", client_result_name(result));
}

static void on_call(struct client_call *call, client_result result, const char *why) {
    (void)call;
    cr_assert(!result, "%s", why);
    user.is_done = true;
}

static void batch_send(void *argument) {
    char *rest = argument;
    for (unsigned i = 0; rest; i++) {
        char *value = strsep(&rest, ",");
        const char *key = strchr(value, '=') ? strsep(&value, "=") : NULL;
        const struct client_payload payload = {.data = rt_bytes_of(value),
                                               .key = rt_bytes_of(key ? key : ""),
                                               .has_key = key != NULL,
                                               .txn = user.current};
        cr_assert(!client_producer_send(user.producer, &payload, &user.sends[i], on_sent));
    }
    user.call.done = on_call;
    client_producer_flush(user.producer, &user.call);
}

void publish(const char *words) {
    char text[CLUSTER_TEXT_SIZE], *rest = text;
    snprintf(text, sizeof(text), "%s", words);
    while (rest) user_run(batch_send, strsep(&rest, " "));
}

void publish_numbers(unsigned first, unsigned count) {
    for (unsigned number = first; number < first + count; number++) {
        char word[16];
        snprintf(word, sizeof(word), "%u", number);
        publish(word);
    }
}

void publish_bytes(size_t size) {
    char *text = calloc(1, size + 1);
    cr_assert_not_null(text);
    memset(text, 'x', size);
    user_run(batch_send, text);
    free(text);
}

void publish_noise(size_t size) {
    char *text = calloc(1, size + 1);
    uint32_t state = 1;
    cr_assert_not_null(text);
    for (size_t i = 0; i < size; i++) {
        state = state * 1664525 + 1013904223;
        text[i] = (char)(state >> 24 | 0x80);
    }
    user_run(batch_send, text);
    free(text);
}

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    cr_assert(!result, "%s", why);
    user.current = beginning->txn;
    user.is_done = true;
}

static void txn_open(void *argument) {
    (void)argument;
    user.beginning = (struct client_txn_beginning){.done = on_begun};
    client_txn_begin(user.client, &user.beginning);
}

void txn_begin(void) {
    user_run(txn_open, NULL);
}

void txn_suspend(void) {
    user.current = NULL;
}

static void txn_close(void *argument) {
    user.call.done = on_call;
    (*(bool *)argument ? client_txn_commit : client_txn_abort)(user.beginning.txn, &user.call);
}

void txn_end(bool commits) {
    user.current = NULL;
    user_run(txn_close, &commits);
}

// FETCHES

static void words_print(struct fetching *self, const struct broker_fetched *fetched) {
    struct broker_entry_decoder *decoder =
        broker_entry_decoder_new(rt_loop_slabs(self->service->loop), 0);
    struct rt_buf text = {0};
    for (size_t i = 0; i < fetched->count; i++) {
        const struct broker_fetched_entry *entry = &fetched->entries[i];
        const struct broker_message_id id = {.ledger = entry->position.ledger,
                                             .entry = entry->position.entry};
        const char *separator = i ? " " : "";
        rt_err err = broker_entry_decode(decoder, entry->bytes, &id);
        for (const struct broker_message *message;
             !err && (message = broker_entry_next_message(decoder, &err)); separator = ",")
            rt_buf_print(&text, "%s%.*s", separator, (int)message->payload.size,
                         (const char *)message->payload.data);
        cr_assert_eq(err, RT_OK);
        const uint64_t facts[] = {(uint64_t)id.ledger, (uint64_t)id.entry, entry->messages};
        self->digest = rt_crc32c(self->digest, RT_BYTES(facts, sizeof(facts)));
        self->digest = rt_crc32c(self->digest, rt_slice_bytes(entry->bytes));
    }
    if (text.size) snprintf(self->words, sizeof(self->words), "%.*s", (int)text.size, text.data);
    rt_buf_fini(&text);
    broker_entry_decoder_free(decoder);
}

static void on_fetched(struct broker_fetch *fetch, const struct broker_refusal *refusal) {
    struct fetching *self = rt_container_of(fetch, struct fetching, fetch);
    cr_assert(rt_loop_is_current(self->service->loop) && !self->is_done);
    self->is_done = true;
    self->took_ms = cluster_now_ms() - self->began_ms;
    self->is_refused = refusal != NULL;
    if (refusal) {
        self->reason = refusal->reason;
        snprintf(self->why, sizeof(self->why), "%s", refusal->why);
    }
    words_print(self, &fetch->fetched);
    self->fetched = fetch->fetched;
    self->fetched.entries = NULL;
    broker_fetched_fini(&fetch->fetched);
}

static void fetch_begin(void *argument) {
    struct fetching *self = argument;
    broker_fetch_start(self->service, &self->fetch);
    cr_assert(!self->is_done);
}

void fetching_start(struct fetching *fetching, struct broker_service *service) {
    if (!fetching->fetch.topic.size) fetching->fetch.topic = RT_BYTES_LITERAL(TOPIC);
    fetching->fetch.done = on_fetched;
    fetching->service = service;
    fetching->began_ms = cluster_now_ms();
    cluster_run(service->loop, fetch_begin, fetching);
}

// Takes the loops in turn, so half of the fetches cross to the topic's loop.
static const struct fetching *fetch_on(unsigned broker, struct broker_fetch_range range) {
    static const struct broker_handle_user anybody = {.client = "test"};
    static struct fetching fetching;
    static unsigned turn;
    fetching = (struct fetching){.fetch = {.range = range, .user = &anybody}};
    fetching_start(&fetching, cluster_service(broker, turn++ % CLUSTER_LOOPS));
    cluster_await(&fetching.is_done);
    return &fetching;
}

const struct fetching *fetch_here(struct broker_fetch_range range) {
    return fetch_on(cluster_owner(TOPIC), range);
}

const struct fetching *fetch_there(struct broker_fetch_range range) {
    return fetch_on(!cluster_owner(TOPIC), range);
}

void expect_words(const struct fetching *fetching, const char *words) {
    cr_assert(fetching->is_done && !fetching->is_refused, "instead of '%s': %s", words,
              fetching->why);
    cr_assert_str_eq(fetching->words, words);
}

void expect_refusal(const struct fetching *fetching, enum broker_reason reason) {
    cr_assert(fetching->is_refused, "got '%s'", fetching->words);
    cr_assert_eq(fetching->reason, reason, "%s: %s", broker_reason_name(fetching->reason),
                 fetching->why);
}
