// The origin of a ledger: custom metadata that say which record is going to refer to it. The origin
// lets a ledger be proved an orphan (broker/features/upkeep/orphans.h). Ledgers made by Pulsar or
// Geminga 0.3 have no origin.
//
// The key `geminga/origin` has the value "STORE VERSION PATH". STORE identifies the metadata store
// of the record, since several clusters may share their bookies. A broker's ledger recipes carry
// STORE as their only custom metadata.
//
// A ledger of a deleted topic that is restored under another name has `geminga/origins` instead,
// with one PATH on each line. Any of these records may refer to it, since a restore adds its path
// before it commits, and may fail or lose against another one. Geminga 0.4 ignores this key.
#ifndef GEMINGA_BROKER_STORAGE_LOG_ORIGIN_H
#define GEMINGA_BROKER_STORAGE_LOG_ORIGIN_H

#include "broker/storage/log/managed.h"

#define MANAGED_ORIGIN_KEY "geminga/origin"
#define MANAGED_ORIGINS_KEY "geminga/origins"
#define BROKER_TOPICS_ROOT "/managed-ledgers"

enum {
    // The creator of the ledger is going to create the record, in the namespace that its path
    // names.
    MANAGED_ORIGIN_NO_RECORD = -1,
    // Any write of the record may be the first to name the ledger.
    MANAGED_ORIGIN_ANY_VERSION = -2,
    // A record has named the ledger already, so no write can be the first.
    MANAGED_ORIGIN_WAS_NAMED = INT32_MAX
};

struct managed_origin {
    const char *path;
    // Only a write that replaces this version of the record may be the first to name the ledger.
    int32_t version;
};

// A store is identified by the creation time and zxid of its root of topics, and by whether the
// ledgers' metadata are on other servers.
enum { MANAGED_STORE_ID_SIZE = 48 };
void managed_store_id_print(char id[MANAGED_STORE_ID_SIZE], int64_t made_ms, int64_t made_zxid,
                            bool has_remote_ledgers);

const char *managed_ledger_path(const struct managed_ledger *ledger);  // of its record

// Returns the custom metadata that record the origin. The value is in the arena.
struct proto_ledger_custom managed_origin_encode(struct rt_bytes store,
                                                 struct managed_origin origin,
                                                 struct rt_arena *arena);
// Calls ledger_create with this custom metadata and the origin. If the recipe has no store, no
// origin is recorded.
void managed_origin_create(struct ledger_client *client, struct ledger_open *open,
                           struct ledger_recipe recipe, const struct proto_ledger_custom *custom,
                           size_t custom_count, struct managed_origin origin,
                           ledger_open_done_fn *done);
// Returns false unless the ledger has an origin in `store`. The path is copied to the arena.
bool managed_origin_read(const struct proto_ledger_metadata *metadata, struct rt_bytes store,
                         struct rt_arena *arena, struct managed_origin *origin);
// As managed_origin_read, for a ledger's further origins. They are numbered from 0.
bool managed_origin_read_at(const struct proto_ledger_metadata *metadata, struct rt_bytes store,
                            size_t index, struct rt_arena *arena, struct managed_origin *origin);
// Returns the value of MANAGED_ORIGINS_KEY for a ledger whose topic moves from the record `former`
// to `target`. Empty: neither that topic nor one of its cursors is an origin of the ledger.
struct rt_bytes managed_origins_add(const struct proto_ledger_metadata *metadata,
                                    const char *former, const char *target, struct rt_arena *arena);
// Returns the value of a ledger's custom metadata. Empty: it has none.
struct rt_bytes managed_custom_value(const struct proto_ledger_metadata *metadata, const char *key);

#endif
