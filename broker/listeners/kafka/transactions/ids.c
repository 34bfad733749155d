#include "broker/listeners/kafka/transactions/ids.h"

#include <assert.h>

#include "broker/service/identity/space_account.h"
#include "runtime/utf8.h"

enum { NAME_SIZE_MAX = 4096, MEMBERS_CHUNK_SIZE = 512 };

uint64_t kafka_txn_now_ms(const struct kafka_txn_ids *ids) {
    return rt_machine_wall_ns(rt_loop_machine(ids->server->loop)) / RT_NS_PER_MS;
}

uint64_t kafka_txn_change_timestamp_ms(const struct kafka_txn_ids *ids,
                                       const struct kafka_txn_id *id) {
    const uint64_t now_ms = kafka_txn_now_ms(ids);
    const uint64_t end_ms = broker_space_deleted_ms(ids->server->service, id->space->name);
    return now_ms > end_ms ? now_ms : end_ms + 1;
}

// KEYS are "/tenant/namespace/id".

bool kafka_txn_name_is_valid(struct rt_bytes name) {
    return name.size && name.size <= NAME_SIZE_MAX && rt_utf8_valid_size(name) == name.size &&
           !memchr(name.data, 0, name.size);
}

struct rt_bytes kafka_txn_id_name(const struct kafka_txn_id *id) {
    return rt_bytes_skip(kafka_txn_id_key(id), id->space->hh.keylen + 2);
}

// Returns an empty name if the key is invalid.
static struct rt_bytes namespace_of(struct rt_bytes key) {
    unsigned slashes = 0;
    for (size_t i = 1; i < key.size; i++) {
        if (key.data[i] == '/' && ++slashes == 2) return RT_BYTES(key.data + 1, i - 1);
    }
    return RT_BYTES_LITERAL("");
}

// THE TABLES

static void namespace_memory_charge_update(struct kafka_txn_space *space, size_t former,
                                           size_t now) {
    rt_charge_set(&space->charge, space->budget, space->charge.bytes - former + now);
}

static size_t members_bytes(const struct rt_arena *members) {
    return members->chunk ? members->used_bytes + MEMBERS_CHUNK_SIZE : 0;
}

struct kafka_txn_space *kafka_txn_space_find(const struct kafka_txn_ids *ids,
                                             struct rt_bytes name) {
    struct kafka_txn_space *space = NULL;
    HASH_FIND(hh, ids->spaces, name.data, name.size, space);
    return space;
}

static struct kafka_txn_space *namespace_ensure(struct kafka_txn_ids *ids, struct rt_bytes name) {
    struct kafka_txn_space *space = kafka_txn_space_find(ids, name);
    if (space) return space;
    space = rt_alloc_zero(1, sizeof(*space) + name.size + 1);
    memcpy(space->name, name.data, name.size);
    space->account = broker_space_account(ids->server->loop, name);
    space->budget = rt_state_budget(ids->server->loop, space->account);
    HASH_ADD_KEYPTR(hh, ids->spaces, space->name, name.size, space);
    return space;
}

struct kafka_txn_id *kafka_txn_id_find(const struct kafka_txn_ids *ids, struct rt_bytes key) {
    const struct kafka_txn_space *space = kafka_txn_space_find(ids, namespace_of(key));
    struct kafka_txn_id *id = NULL;
    if (space) HASH_FIND(hh, space->ids, key.data, key.size, id);
    return id;
}

struct kafka_txn_id *kafka_txn_id_ensure(struct kafka_txn_ids *ids, struct rt_bytes key) {
    struct kafka_txn_id *id = kafka_txn_id_find(ids, key);
    if (id || !namespace_of(key).size) return id;
    id = rt_alloc_zero(1, sizeof(*id) + key.size);
    memcpy(id->key, key.data, key.size);
    rt_list_init(&id->link);
    id->space = namespace_ensure(ids, namespace_of(key));
    namespace_memory_charge_update(id->space, 0, sizeof(*id) + key.size);
    HASH_ADD_KEYPTR(hh, id->space->ids, id->key, key.size, id);
    return id;
}

void kafka_txn_id_free_if_unused(struct kafka_txn_ids *ids, struct kafka_txn_id *id) {
    struct kafka_txn_space *space = id->space;
    if (id->state.exists || id->work) return;
    namespace_memory_charge_update(space, sizeof(*id) + id->hh.keylen, 0);
    HASH_DEL(space->ids, id);
    rt_free(id);
    if (space->ids) return;
    assert(ids->spaces && !space->charge.bytes);
    rt_account_drop(space->account);
    HASH_DEL(ids->spaces, space);
    rt_free(space);
}

// RECORDS

static void state_clear(struct kafka_txn_id *id) {
    namespace_memory_charge_update(id->space, members_bytes(&id->members), 0);
    rt_arena_fini(&id->members);
    id->members = (struct rt_arena){0};
    id->state = (struct kafka_txn_state){0};
    rt_list_remove(&id->link);
}

rt_err kafka_txn_ids_apply(struct kafka_txn_ids *ids, struct rt_bytes key, struct rt_bytes value) {
    struct kafka_txn_state state = {.exists = value.size > 0};
    struct rt_arena members = {.chunk_size = MEMBERS_CHUNK_SIZE};
    bool is_valid = !state.exists || !kafka_txn_record_decode(value, &members, &state.record);
    struct kafka_txn_id *id = is_valid ? kafka_txn_id_ensure(ids, key) : NULL;
    if (!id) {
        rt_arena_fini(&members);
        return RT_ECORRUPT;
    }
    if (state.exists && broker_machine_record_predates_recovery(ids->machine))
        kafka_txn_retire_producer(&state.record);
    state_clear(id);
    id->state = state;
    id->members = members;
    namespace_memory_charge_update(id->space, 0, members_bytes(&members));
    if (state.exists)
        rt_list_push_back(kafka_txn_lacks_outcome(&state.record) ? &ids->open : &ids->idle,
                          &id->link);
    kafka_txn_id_free_if_unused(ids, id);
    return RT_OK;
}

void kafka_txn_ids_clear(struct kafka_txn_ids *ids) {
    rt_list_splice(&ids->idle, &ids->open);
    rt_list_each_safe (node, &ids->idle) {
        struct kafka_txn_id *id = rt_container_of(node, struct kafka_txn_id, link);
        state_clear(id);
        kafka_txn_id_free_if_unused(ids, id);
    }
    assert(!ids->spaces);
}
