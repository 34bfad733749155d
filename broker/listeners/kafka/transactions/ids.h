// The transactional ids of one machine, by namespace. Loop: the machine's.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_IDS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TRANSACTIONS_IDS_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/listeners/kafka/transactions/rules.h"
#include "broker/service/identity/ownership.h"
#include "broker/service/space_end.h"
#include "runtime/account.h"
#include "runtime/hash.h"

#define KAFKA_TXN_TOPIC "persistent://pulsar/system/__kafka_producers"

// A namespace whose ids take more memory than this in one machine gets no new ids and members
// there.
enum { KAFKA_TXN_SPACE_BYTES_MAX = 64 << 20 };

struct kafka_txn_space {
    UT_hash_handle hh;
    struct kafka_txn_id *ids;    // uthash by key
    struct rt_account *account;  // of its tenant; held
    struct rt_budget *budget;
    struct rt_charge charge;
    uint64_t outlived_ms;  // this deletion of the namespace has left no id
    char name[];
};

struct kafka_txn_id {
    UT_hash_handle hh;
    struct kafka_txn_space *space;
    struct kafka_txn_state state;
    struct rt_arena members;
    struct rt_list link;          // in `open` or `idle`, if it exists
    struct kafka_txn_work *work;  // NULL: nothing is under way
    uint8_t key[];
};

struct kafka_txn_ids {
    struct kafka_server *server;
    struct broker_machine *machine;
    struct kafka_txn_space *spaces;  // uthash by name
    struct rt_list open;             // ids whose transaction lacks an outcome
    struct rt_list idle;             // the others, in the order of their last changes
    struct rt_list works;
    struct rt_timer sweep;
    struct broker_owner_sweep owners;
};

static inline struct rt_bytes kafka_txn_id_key(const struct kafka_txn_id *id) {
    return RT_BYTES(id->key, id->hh.keylen);
}
struct rt_bytes kafka_txn_id_name(const struct kafka_txn_id *id);
// Whether the id's producer dates from before the namespace was deleted at `end_ms`
// (service/space_end.h). Prefers `began_ms`, which stays the same when a later time-out changes the
// record.
static inline bool kafka_txn_id_is_former(const struct kafka_txn_id *id, uint64_t end_ms) {
    const struct kafka_txn_record *record = &id->state.record;
    return end_ms && (record->began_ms ? record->began_ms : record->changed_ms) <= end_ms;
}
// Whether a client may use this transactional id.
bool kafka_txn_name_is_valid(struct rt_bytes name);

// These three return NULL for an invalid key, and the first two for an unknown one.
struct kafka_txn_space *kafka_txn_space_find(const struct kafka_txn_ids *ids, struct rt_bytes name);
struct kafka_txn_id *kafka_txn_id_find(const struct kafka_txn_ids *ids, struct rt_bytes key);
struct kafka_txn_id *kafka_txn_id_ensure(struct kafka_txn_ids *ids, struct rt_bytes key);
// Frees the id if it does not exist and has no work.
void kafka_txn_id_free_if_unused(struct kafka_txn_ids *ids, struct kafka_txn_id *id);

// An empty value deletes the id.
rt_err kafka_txn_ids_apply(struct kafka_txn_ids *ids, struct rt_bytes key, struct rt_bytes value);
void kafka_txn_ids_clear(struct kafka_txn_ids *ids);  // their work has ended
uint64_t kafka_txn_now_ms(const struct kafka_txn_ids *ids);
// Returns the timestamp for a record of this id. It is later than the namespace's last known
// deletion, even if the clocks of the brokers differ.
uint64_t kafka_txn_change_timestamp_ms(const struct kafka_txn_ids *ids,
                                       const struct kafka_txn_id *id);

#endif
