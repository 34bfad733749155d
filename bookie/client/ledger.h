// Ledgers: append-only logs with one writer, replicated on several bookies. This is the API to
// create, append to, close, read, recover and delete them. BookKeeper's clients can read and
// recover ledgers written by this client, and the other way round.
//
// An acknowledged entry is stored by at least ack_quorum bookies and is kept until its ledger is
// deleted. It is lost only if all of these bookies lose their disks. Entries are numbered from 0
// and their adds complete in order. Failed bookies are replaced while adds go on. Opening a ledger
// with LEDGER_RECOVER fences its writer for good and yields a closed ledger that has every
// acknowledged entry.
//
// Errors: RT_ELOCKED: another client has recovered the ledger, and the writer is fenced.
// RT_EUNREACHABLE: too few bookies can be reached. RT_ENOTFOUND: the ledger or entry does not
// exist. RT_EACCESS: the password is wrong. RT_ECORRUPT: every replica of the entry fails its
// digest check. RT_ECLOSED: the ledger or the client is closed.
//
// Loop: the client's. Operations are caller-owned and complete exactly once, on the loop, never
// before the starting call returned.
#ifndef GEMINGA_BOOKIE_CLIENT_LEDGER_H
#define GEMINGA_BOOKIE_CLIENT_LEDGER_H

#include "bookie/client/bookies.h"
#include "bookie/client/ledger_store.h"
#include "bookie/client/placement.h"
#include "bookie/client/registry.h"

struct ledger_client;
struct ledger;

// THE CLIENT: state that all ledgers of a loop share

// How a bookie relates to the isolation groups that a client is configured with.
enum ledger_isolation {
    LEDGER_ISOLATION_INSIDE,  // in one of the groups
    // in no group: chosen only where the client's groups have too few bookies
    LEDGER_ISOLATION_FREE,
    LEDGER_ISOLATION_OUTSIDE  // in other groups only: never chosen
};

// Maps each bookie to its network location, "/region/rack".
struct ledger_topology {
    bool (*is_ready)(struct ledger_topology *topology);  // no ledger is created before this is true
    struct rt_bytes (*location)(struct ledger_topology *topology, struct rt_bytes bookie);
    // groups: names, separated by commas.
    enum ledger_isolation (*isolation)(struct ledger_topology *topology, struct rt_bytes bookie,
                                       struct rt_bytes groups);
};

// How the bookies of an ensemble are chosen. The names are those of BookKeeper's and Pulsar's
// settings.
struct ledger_spread {
    enum placement_policy policy;
    unsigned racks_min;   // [2] minNumRacksPerWriteQuorum
    bool enforces_racks;  // enforceMinNumRacksPerWriteQuorum
    bool ignores_racks;   // all bookies count as one rack
    // Names of groups, separated by commas; borrowed. NULL or empty: none.
    const char *isolation_groups;  // bookkeeperClientIsolationGroups
    // bookkeeperClientSecondaryIsolationGroups: used as well while isolation_groups have fewer
    // writable bookies than an ensemble needs.
    const char *secondary_isolation_groups;
};

struct ledger_client_options {
    // Borrowed; closed after this client.
    struct bookies *bookies;
    struct ledger_store *store;
    struct bookie_registry *registry;
    struct ledger_topology *topology;  // NULL: all bookies are in one rack
    struct ledger_spread spread;
    size_t add_bytes_max;  // [16 MiB] payload bytes of unfinished adds, for each ledger
    // [2000] a read without an answer for this long goes to another replica as well
    uint64_t speculative_ms;
    uint64_t quorum_timeout_ms;  // [0: none] addEntryQuorumTimeoutSec
    // [0: none] explicitLacInterval: how often a writer without new entries sends its LAC to the
    // bookies. Without it, followers learn that an entry is confirmed only from the next entry.
    uint64_t explicit_lac_ms;
    bool weighs_space;           // diskWeightBasedPlacementEnabled
    unsigned weight_factor;      // [3] bookieMaxWeightMultipleForWeightBasedPlacement
    uint64_t space_interval_ms;  // [24 h] getBookieInfoIntervalSeconds
    unsigned planted_writer_bugs, planted_recovery_bugs;  // tests only
};
struct ledger_client *ledger_client_open(struct rt_loop *loop,
                                         const struct ledger_client_options *options);
// All ledgers of the client have been freed. `closed` is posted when the last request has ended;
// closing the bookies ends requests early.
void ledger_client_close(struct ledger_client *client, struct rt_task *closed);

// Changes the placement settings. They apply to ensembles that are chosen from now on.
void ledger_client_spread(struct ledger_client *client, const struct ledger_spread *spread);
// To be called when the topology has become ready: ledger creations that waited for it continue.
void ledger_client_topology_ready(struct ledger_client *client);

// The free disk space that the bookie last reported; 0: unknown. Bookies are asked for it only if
// weighs_space is set.
uint64_t ledger_client_free_bytes(struct ledger_client *client, struct rt_bytes bookie);

// An operation that returns no object.
struct ledger_op;
typedef void ledger_op_done_fn(struct ledger_op *op, rt_err err);
struct ledger_op {
    int64_t last_confirmed;   // result of ledger_read_lac
    ledger_op_done_fn *done;  // private, as are all below
    struct rt_task finish;
    struct ledger_store_op op;
    rt_err err;
};

// OPENING

struct ledger_open;
typedef void ledger_open_done_fn(struct ledger_open *open, rt_err err);

// More replicas than those of a shape. A new ledger gets as many of them as can be placed. 0: none.
struct ledger_preference {
    unsigned write_quorum, ack_quorum;
};

struct ledger_open {
    struct ledger *ledger;  // the result; owned by the caller, to be released with ledger_free
    struct rt_why why;      // explains an error
    struct ledger_client *client;  // private, as are all below
    ledger_open_done_fn *done;
    struct rt_list link;
    int64_t id;
    struct ledger_store_op op;
    struct ledger_op lac;
    struct proto_ledger_metadata *metadata;
    struct rt_arena arena;
    struct rt_task finish;
    struct rt_buf password;
    struct ledger_preference preference;
    bool recovers, delays_changes;
    const struct rt_bytes *forgetful;
    unsigned forgetful_count;
    rt_err err;
};

struct ledger_recipe {
    struct ledger_shape shape;
    struct ledger_preference preference;
    enum proto_digest digest;  // [CRC32C]
    struct rt_bytes password;
    const struct proto_ledger_custom *custom;  // custom metadata
    size_t custom_count;
    // The ledger's own isolation groups, as the value of BOOKIE_ISOLATION_KEY (racks.h). They
    // replace those of the client, also when a bookie is replaced. NULL: none.
    const char *isolation;
    bool delays_changes;  // delayEnsembleChange
    bool has_id;         // the ledger gets this id; RT_EEXIST: the id is taken
    int64_t id;
};
void ledger_create(struct ledger_client *client, struct ledger_open *open,
                   const struct ledger_recipe *recipe, ledger_open_done_fn *done);

enum ledger_purpose {
    LEDGER_FOLLOW,  // opens for reading and does not disturb the writer
    LEDGER_RECOVER  // fences the ledger, finds its last entry and closes it, unless it is closed
};
void ledger_open(struct ledger_client *client, struct ledger_open *open, int64_t id,
                 struct rt_bytes password, enum ledger_purpose purpose, ledger_open_done_fn *done);

// As ledger_open with LEDGER_RECOVER, where some bookies (ids, copied) are known to have lost
// entries of the ledger, for example because a bookie came back with empty disks. "No such entry"
// from these bookies is ignored, so the answers of the other replicas decide where the ledger ends.
void ledger_recover_without(struct ledger_client *client, struct ledger_open *open, int64_t id,
                            struct rt_bytes password, const struct rt_bytes *forgetful,
                            unsigned count, ledger_open_done_fn *done);

// The caller has no unfinished operation on the ledger. A ledger that was not closed stays open in
// the metadata; the next client that opens it with LEDGER_RECOVER closes it.
void ledger_free(struct ledger *ledger);

int64_t ledger_id(const struct ledger *ledger);
// The metadata as this handle last read or wrote them; valid until the next turn.
const struct proto_ledger_metadata *ledger_metadata(const struct ledger *ledger);
// the LAC; -1: none. Of a closed ledger: its last entry
int64_t ledger_last_confirmed(const struct ledger *ledger);
// payload bytes up to the LAC; 0 for followers of an open ledger
int64_t ledger_length(const struct ledger *ledger);

// WRITING

struct ledger_add;
typedef void ledger_add_done_fn(struct ledger_add *add, rt_err err);
struct ledger_add {
    int64_t entry;  // the entry's number, set before ledger_append returns
    ledger_add_done_fn *done;
};
// Appends an entry and holds a reference to the payload until it is sent. Errors mean that the add
// was not started: RT_EBUSY (too many bytes are pending), RT_ETOOBIG, or the error that ended the
// writer.
rt_err ledger_append(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                     ledger_add_done_fn *done);
// As ledger_append, for a payload whose CRC32C is known, so that it need not be read for the digest
// of the entry. A wrong checksum makes the entry unreadable.
rt_err ledger_append_summed(struct ledger *ledger, struct ledger_add *add, struct rt_slice payload,
                            uint32_t crc32c, ledger_add_done_fn *done);

// READING

struct ledger_entry {
    int64_t entry;
    int64_t length;  // payload bytes of the ledger up to and including this entry
    struct rt_slice payload;
};

struct ledger_read;
typedef void ledger_read_done_fn(struct ledger_read *read, rt_err err);

// Reads a range of entries. If no replica can give the first entry, the metadata are read again and
// the read is repeated on the bookies that they name by then. The result may be shorter than asked:
// it ends after size_max bytes or before an entry that no replica could give. It has at least one
// entry unless the read fails.
struct ledger_read {
    int64_t first;
    unsigned count_max;
    size_t size_max;         // 0: no limit
    bool takes_unconfirmed;  // also reads entries above the LAC, which a recovery may still cut off
    // Results, valid until ledger_read_fini.
    struct ledger_entry *entries;
    unsigned count;
    struct ledger *ledger;  // private, as are all below
    ledger_read_done_fn *done;
    struct rt_task finish;
    unsigned begun;
    size_t size;
    rt_err err;
    struct entry_read *reads[16];
    unsigned wanted;  // count_max as the caller set it
    int32_t version;  // version of the metadata that the read was started with
    bool is_over;
    bool was_cut_off;  // a request has lost its connection (bookies_op_was_cut_off)
    uint8_t repeats;   // how often the read has failed and begun again
};
// The caller has set the first four members.
void ledger_read(struct ledger *ledger, struct ledger_read *range, ledger_read_done_fn *done);
void ledger_read_fini(struct ledger_read *read);  // releases the payloads

// OTHER OPERATIONS

// Asks the bookies of the last segment for the writer's LAC. The result is at least as high as any
// LAC that a client has learned before.
void ledger_read_lac(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done);
// Sends the writer's LAC to the bookies now; see explicit_lac_ms.
void ledger_write_lac(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done);
// Waits for unfinished adds, then writes the last entry and the length to the metadata. RT_ELOCKED:
// another client has closed the ledger with a different last entry.
void ledger_close(struct ledger *ledger, struct ledger_op *op, ledger_op_done_fn *done);
// Deletes the metadata. Bookies drop the entries at their next garbage collection.
void ledger_delete(struct ledger_client *client, struct ledger_op *op, int64_t id,
                   ledger_op_done_fn *done);

#endif
