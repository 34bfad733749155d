#include "client/dead_letters.h"

#include <stdio.h>

#include "client/internal.h"

enum { OWN_PROPERTIES = 3, ID_TEXT_SIZE = 96 };

struct letter_key {
    int64_t ledger, entry;
    uint32_t source;
    int32_t batch_index;
};

struct letter {
    struct letter_key key;
    UT_hash_handle hh;    // until it is settled or forgotten
    struct rt_list link;  // while it waits for the producer
    bool is_refused;      // it is being published; further copies of the message change nothing
    struct client_dead_letters *letters;
    struct client_id id;
    struct rt_arena arena;
    struct client_payload payload;
    struct client_send send;
};

struct client_dead_letters {
    struct client *client;
    const char *topic, *subscription;
    struct client_dead_letters_owner *owner;
    struct letter *known;  // uthash by key
    struct rt_list waiting;
    struct client_producer *producer;
    struct client_producer_owner producer_owner;
    bool is_open, is_closing;
    client_result last_result;  // of a publish; a failure that repeats is logged once
    struct rt_task closed;
    struct rt_task *over;
};

static struct letter_key key_of(const struct client_id *id) {
    return (struct letter_key){id->ledger, id->entry, id->source, id->batch_index};
}

static struct letter *letter_find(struct client_dead_letters *letters, const struct client_id *id) {
    struct letter_key key = key_of(id);
    struct letter *letter = NULL;
    HASH_FIND(hh, letters->known, &key, sizeof(key), letter);
    return letter;
}

static void letter_free(struct letter *letter) {
    rt_arena_fini(&letter->arena);
    rt_free(letter);
}

void client_dead_letters_forget(struct client_dead_letters *letters, const struct client_id *id) {
    struct letter *letter = letter_find(letters, id);
    if (!letter || letter->is_refused) return;
    HASH_DEL(letters->known, letter);
    letter_free(letter);
}

// REMEMBERING MESSAGES that become dead letters if they are refused again

static struct proto_pulsar_property property(struct letter *letter, const char *name,
                                             const char *value) {
    return (struct proto_pulsar_property){
        .key = rt_bytes_of(name), .value = rt_arena_copy(&letter->arena, rt_bytes_of(value))};
}

static void properties_fill(struct letter *letter, const struct client_message *message) {
    size_t count = message->properties_count;
    struct proto_pulsar_property *to =
        rt_arena_zero(&letter->arena, count + OWN_PROPERTIES, sizeof(*to));
    char id[ID_TEXT_SIZE];
    for (size_t i = 0; i < count; i++) {
        to[i].key = rt_arena_copy(&letter->arena, message->properties[i].key);
        to[i].value = rt_arena_copy(&letter->arena, message->properties[i].value);
    }
    int size = snprintf(id, sizeof(id), "%lld:%lld:%d", (long long)message->id.ledger,
                        (long long)message->id.entry, message->id.partition);
    if (message->id.batch_index >= 0)
        snprintf(id + size, sizeof(id) - (size_t)size, ":%d", message->id.batch_index);
    to[count] = property(letter, "REAL_TOPIC", message->topic);
    to[count + 1] = property(letter, "REAL_SUBSCRIPTION", letter->letters->subscription);
    to[count + 2] = property(letter, "ORIGIN_MESSAGE_ID", id);
    letter->payload.properties = to;
    letter->payload.properties_count = count + OWN_PROPERTIES;
}

void client_dead_letters_remember(struct client_dead_letters *letters,
                                  const struct client_message *message) {
    client_dead_letters_forget(letters, &message->id);  // of an earlier delivery
    if (letter_find(letters, &message->id)) return;
    struct letter *letter = RT_NEW(struct letter);
    letter->letters = letters;
    letter->id = message->id;
    letter->key = key_of(&message->id);
    rt_list_init(&letter->link);
    letter->payload = (struct client_payload){
        .data = rt_arena_copy(&letter->arena, message->data),
        .key = rt_arena_copy(&letter->arena, message->key),
        .ordering_key = rt_arena_copy(&letter->arena, message->ordering_key),
        .has_key = message->has_key,
        .key_is_base64 = message->key_is_base64,
        .has_ordering_key = message->has_ordering_key,
        .is_null = message->is_null,
        .event_time_ms = message->event_time_ms};
    properties_fill(letter, message);
    HASH_ADD(hh, letters->known, key, sizeof(letter->key), letter);
}

// SENDING

static void letter_settle(struct letter *letter, bool is_stored) {
    struct client_dead_letters *letters = letter->letters;
    struct client_id id = letter->id;
    rt_list_remove(&letter->link);
    HASH_DEL(letters->known, letter);
    letter_free(letter);
    if (!letters->is_closing) letters->owner->settled(letters->owner, &id, is_stored);
}

static void publish_end(struct letter *letter, client_result result) {
    struct client_dead_letters *letters = letter->letters;
    if (result && result != letters->last_result && !letters->is_closing)
        rt_log_warn("client",
                    "a dead letter was not stored, and its message is delivered again topic=%s "
                    "entry=%lld:%lld err=%s",
                    letters->topic, (long long)letter->id.ledger, (long long)letter->id.entry,
                    client_result_name(result));
    letters->last_result = result;
    letter_settle(letter, result == CLIENT_OK);
}

static void sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    publish_end(rt_container_of(send, struct letter, send), result);
}

static void send_all(struct client_dead_letters *letters) {
    while (letters->is_open && !rt_list_is_empty(&letters->waiting)) {
        struct letter *letter = rt_container_of(letters->waiting.next, struct letter, link);
        client_result result =
            client_producer_send(letters->producer, &letter->payload, &letter->send, sent);
        if (result == CLIENT_QUEUE_FULL) return;
        rt_list_remove(&letter->link);
        if (result) publish_end(letter, result);
    }
}

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    struct client_dead_letters *letters =
        rt_container_of(owner, struct client_dead_letters, producer_owner);
    letters->is_open = result == CLIENT_OK;
    if (letters->is_open) return send_all(letters);
    rt_log_warn("client", "dead letters cannot be sent topic=%s err=%s: %s", letters->topic,
                client_result_name(result), why);
    while (!rt_list_is_empty(&letters->waiting))
        letter_settle(rt_container_of(letters->waiting.next, struct letter, link), false);
}

static void on_room(struct client_producer_owner *owner) {
    send_all(rt_container_of(owner, struct client_dead_letters, producer_owner));
}

bool client_dead_letters_send(struct client_dead_letters *letters, const struct client_id *id) {
    struct client_producer_options options = {.topic = letters->topic, .chunking = true};
    struct letter *letter = letter_find(letters, id);
    if (!letter) return false;
    if (letter->is_refused) return true;
    if (letters->producer && !letters->is_open && rt_list_is_empty(&letters->waiting))
        return false;  // the producer could not be opened
    letter->is_refused = true;
    rt_list_push_back(&letters->waiting, &letter->link);
    if (!letters->producer)
        letters->producer =
            client_producer_open(letters->client, &options, &letters->producer_owner);
    send_all(letters);
    return true;
}

// OPENING AND CLOSING

struct client_dead_letters *client_dead_letters_new(struct client *client, const char *topic,
                                                    const char *subscription,
                                                    struct client_dead_letters_owner *owner) {
    struct client_dead_letters *letters = RT_NEW(struct client_dead_letters);
    letters->client = client;
    letters->topic = topic;
    letters->subscription = subscription;
    letters->owner = owner;
    letters->producer_owner =
        (struct client_producer_owner){.opened = on_opened, .has_room = on_room};
    rt_list_init(&letters->waiting);
    return letters;
}

static void closed_run(struct rt_task *task) {
    struct client_dead_letters *letters = rt_container_of(task, struct client_dead_letters, closed);
    struct letter *letter, *next;
    while (!rt_list_is_empty(&letters->waiting))
        letter_settle(rt_container_of(letters->waiting.next, struct letter, link), false);
    HASH_ITER (hh, letters->known, letter, next) {
        HASH_DEL(letters->known, letter);
        letter_free(letter);
    }
    rt_defer(letters->client->loop, letters->over);
    rt_free(letters);
}

void client_dead_letters_close(struct client_dead_letters *letters, struct rt_task *closed) {
    letters->is_closing = true;
    letters->is_open = false;
    letters->over = closed;
    rt_task_init(&letters->closed, closed_run, "client.dead_letters");
    if (letters->producer)
        client_producer_close(letters->producer, &letters->closed);
    else
        rt_defer(letters->client->loop, &letters->closed);
}
