// The tables of a shard: namespaces by name, and sessions by slot and by client id.
#include <assert.h>

#include "broker/listeners/mqtt/sessions/internal.h"
#include "runtime/digest/siphash.h"

enum { CAPACITY_MIN = 16 };

struct mqtt_space *mqtt_sessions_find_space(const struct mqtt_sessions *sessions,
                                            struct rt_bytes name) {
    struct mqtt_space *space;
    HASH_FIND(hh, sessions->spaces, name.data, (unsigned)name.size, space);
    return space;
}

struct mqtt_space *mqtt_sessions_ensure_space(struct mqtt_sessions *sessions,
                                              struct rt_bytes name) {
    struct mqtt_space *space = mqtt_sessions_find_space(sessions, name);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + name.size);
    space->name = RT_BYTES(memcpy(space + 1, name.data, name.size), name.size);
    mqtt_filters_init(&space->filters, sessions->seed);
    mqtt_filters_init(&space->shared, sessions->seed);
    HASH_ADD_KEYPTR(hh, sessions->spaces, space->name.data, (unsigned)name.size, space);
    return space;
}

static uint32_t client_hash(const struct mqtt_sessions *sessions, const struct mqtt_space *space,
                            struct rt_bytes client) {
    return (uint32_t)rt_siphash(sessions->seed, space->hh.hashv, client);
}

static struct mqtt_session **bucket_of(const struct mqtt_sessions *sessions, uint32_t hash) {
    return &sessions->buckets[hash & (sessions->capacity - 1)];
}

static void bucket_insert(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    struct mqtt_session **bucket = bucket_of(sessions, session->hash);
    session->next_in_bucket = *bucket;
    *bucket = session;
}

struct mqtt_session *mqtt_sessions_find(const struct mqtt_sessions *sessions,
                                        const struct mqtt_space *space, struct rt_bytes client) {
    if (!sessions->count) return NULL;
    uint32_t hash = client_hash(sessions, space, client);
    for (struct mqtt_session *at = *bucket_of(sessions, hash); at; at = at->next_in_bucket) {
        if (at->hash != hash || at->space != space) continue;
        if (rt_bytes_equal(mqtt_session_client(at), client)) return at;
    }
    return NULL;
}

static void tables_grow(struct mqtt_sessions *sessions) {
    sessions->capacity = sessions->capacity ? 2 * sessions->capacity : CAPACITY_MIN;
    sessions->slots =
        rt_realloc(sessions->slots, sessions->capacity * sizeof(struct mqtt_session *));
    rt_free(sessions->buckets);
    sessions->buckets = rt_alloc_zero(sessions->capacity, sizeof(struct mqtt_session *));
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        if (sessions->slots[slot]) bucket_insert(sessions, sessions->slots[slot]);
    }
}

static void slot_release(struct mqtt_sessions *sessions, uint32_t slot) {
    sessions->slots[slot] = NULL;
    rt_buf_append(&sessions->free_slots, RT_BYTES(&slot, sizeof(slot)));
}

uint32_t mqtt_sessions_unused_slot(struct mqtt_sessions *sessions) {
    struct rt_buf *stack = &sessions->free_slots;
    while (stack->size) {
        uint32_t slot;
        stack->size -= sizeof(slot);
        memcpy(&slot, stack->data + stack->size, sizeof(slot));
        if (!sessions->slots[slot]) return slot;
    }
    return sessions->slot_count;
}

struct mqtt_session *mqtt_sessions_add(struct mqtt_sessions *sessions, uint32_t slot,
                                       struct mqtt_space *space, struct rt_bytes client) {
    assert(slot >= sessions->slot_count || !sessions->slots[slot]);
    while (slot >= sessions->capacity) tables_grow(sessions);
    while (sessions->slot_count < slot) slot_release(sessions, sessions->slot_count++);
    if (sessions->slot_count == slot) sessions->slot_count++;

    struct mqtt_session *session = rt_alloc_zero(1, sizeof(*session) + client.size);
    session->slot = slot;
    session->space = space;
    session->hash = client_hash(sessions, space, client);
    session->client_size = (uint16_t)client.size;
    memcpy(session->client, client.data, client.size);
    sessions->slots[slot] = session;
    bucket_insert(sessions, session);
    sessions->count++;
    space->counts.sessions++;
    space->memory_bytes += mqtt_session_bytes(client.size);
    return session;
}

void mqtt_sessions_remove(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    struct mqtt_session **link = bucket_of(sessions, session->hash);
    while (*link != session) link = &(*link)->next_in_bucket;
    *link = session->next_in_bucket;
    slot_release(sessions, session->slot);
    sessions->count--;
    session->space->counts.sessions--;
    mqtt_session_free(sessions, session);
}

void mqtt_sessions_fini(struct mqtt_sessions *sessions) {
    for (uint32_t slot = 0; slot < sessions->slot_count; slot++) {
        if (sessions->slots[slot]) mqtt_session_free(sessions, sessions->slots[slot]);
    }
    if (sessions->broadcast.payload)
        sessions->host->drop_payload(sessions->shard, sessions->broadcast.payload);
    struct mqtt_space *space = sessions->spaces;
    HASH_CLEAR(hh, sessions->spaces);
    for (struct mqtt_space *next; space; space = next) {
        next = space->hh.next;
        assert(!space->memory_bytes);
        mqtt_filters_fini(&space->filters);
        mqtt_filters_fini(&space->shared);
        rt_free(space);
    }
    rt_free(sessions->slots);
    rt_free(sessions->buckets);
    rt_buf_fini(&sessions->free_slots);
    rt_buf_fini(&sessions->scratch);
}
