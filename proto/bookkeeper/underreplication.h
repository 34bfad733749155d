// The records of BookKeeper's auto-recovery below <root>/underreplication: marks of ledgers that
// lack replicas, locks of replicators, and the election of the auditor. See
// docs/protocols/bookkeeper.md, 4.7.
#ifndef GEMINGA_PROTO_BOOKKEEPER_UNDERREPLICATION_H
#define GEMINGA_PROTO_BOOKKEEPER_UNDERREPLICATION_H

#include "runtime/arena.h"
#include "runtime/bytes.h"

// The mark of a ledger: the bookies whose copies are missing. Text form of protobuf.
struct proto_underreplicated {
    const struct rt_bytes *bookies;
    size_t bookie_count;
    bool has_ctime;
    int64_t ctime;  // milliseconds
};
void proto_underreplicated_encode(const struct proto_underreplicated *mark, struct rt_buf *out);
rt_err proto_underreplicated_decode(struct rt_bytes text, struct rt_arena *arena,
                                    struct proto_underreplicated *mark, struct rt_why *why);

// Paths below the root, with a leading slash: of a ledger's mark, and of the lock that a replicator
// holds while it repairs the ledger.
enum { PROTO_UNDERREPLICATED_PATH_SIZE = 80, PROTO_UNDERREPLICATED_LEVELS = 4 };
void proto_underreplicated_path(int64_t ledger, char path[PROTO_UNDERREPLICATED_PATH_SIZE]);
void proto_underreplicated_lock(int64_t ledger, char path[PROTO_UNDERREPLICATED_PATH_SIZE]);
// Parses the last name in a mark's path, "urL0000000007".
bool proto_underreplicated_name_parse(struct rt_bytes name, int64_t *ledger);

// When all ledgers were last checked, in milliseconds since the epoch (CheckAllLedgersFormat,
// binary). Decodes to 0 if the record is invalid.
#define PROTO_CHECK_TIME_PATH "/underreplication/checkallledgersctime"
void proto_check_time_encode(int64_t time_ms, struct rt_buf *out);
int64_t proto_check_time_decode(struct rt_bytes bytes);

// The last check of racks (PlacementPolicyCheckFormat, binary). The members after the time are
// Geminga's additions. Decodes to zeros if the record is invalid.
#define PROTO_RACK_CHECK_PATH "/underreplication/placementpolicycheckctime"
struct proto_rack_check {
    int64_t time_ms;
    int64_t ledgers;      // with replicas in too few racks
    int64_t valid_to_ms;  // if no other check has ended by then, checks were turned off
};
void proto_rack_check_encode(const struct proto_rack_check *check, struct rt_buf *out);
struct proto_rack_check proto_rack_check_decode(struct rt_bytes bytes);

// The pin of a backup, an ephemeral record. While it exists, bookies keep the entries of ledgers
// that have been deleted since its creation. Only Geminga reads it.
#define PROTO_PIN_PATH "/underreplication/pin"
// The pin of a standby cluster. Unlike with a backup's pin, each write of the record restarts the
// pin.
#define PROTO_STANDBY_PIN_PATH "/underreplication/standby-pin"

// The record of the bookies that are being drained: their ids, one in each line. Its bookies stay
// read-only, and auto-recovery moves their replicas to others. Only Geminga reads it.
#define PROTO_DRAINS_PATH "/underreplication/drains"
struct rt_bytes proto_drains_next(struct rt_bytes *rest);  // removes the first id; empty: none left
bool proto_drains_have(struct rt_bytes record, struct rt_bytes bookie);
// Prints the record with `bookie` added (if `is_drained`) or removed.
void proto_drains_change(struct rt_bytes record, struct rt_bytes bookie, bool is_drained,
                         struct rt_buf *out);

// The record `bookieId: "..."`, used in locks, in votes and for the elected auditor
// (LockDataFormat, AuditorVoteFormat).
void proto_recoverer_encode(struct rt_bytes id, struct rt_buf *out);

#endif
