// A report: the payload of a marker in which a cluster tells what its subscriptions have consumed.
// README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REPORT_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REPORT_H

#include "proto/pulsar/managed_ledger.h"
#include "runtime/bytes.h"

// Identifies an entry in all clusters: its position in the cluster where it was published.
struct entry_origin {
    struct rt_bytes cluster;
    struct proto_ml_position position;
    uint64_t ledger_ms;  // the date of that ledger; 0: it has none
};
// Orders by cluster, date and ledger. 0: the entries are of one ledger.
int entry_origin_compare_ledgers(const struct entry_origin *a, const struct entry_origin *b);

// The numbers are stored.
enum report_kind {
    REPORT_SUBSCRIPTION = 1,  // the following items are about it
    REPORT_POSITION,          // it has consumed the log of that cluster up to this entry
    REPORT_ACKED,             // it has consumed this entry and the next ones of its ledger
    REPORT_PARTIAL,           // it has consumed some messages of this entry
    REPORT_RETRY,             // this entry has failed at its consumers
    REPORT_COMPLETE,          // nothing more is to be told about it now
    REPORT_DELETED,           // the group was deleted
    // The kinds from here on were sent by standby namespaces of Geminga 0.4, and are skipped. After
    // REPORT_START, positions cover messages that the sender never had.
    REPORT_START = 10,
    REPORT_KIND_END = 20
};

// The numbers are stored.
enum report_class { REPORT_OF_PULSAR, REPORT_OF_MIRROR, REPORT_OF_SHARE_GROUP };

// Says which subscriptions of the same name in other clusters count as the same one
// (group_state.h). The numbers are stored.
enum report_kinship { REPORT_IS_OWN, REPORT_IS_COMMON };

struct report_item {
    enum report_kind kind;
    struct entry_origin origin;  // POSITION, ACKED, PARTIAL, RETRY
    // SUBSCRIPTION: its name. PARTIAL: be64 words with a bit for each message that is left.
    struct rt_bytes bytes;
    union {
        uint64_t numbers[6];
        struct {
            uint64_t class, epoch, kinship, moved_ms;
        } subscription;
        struct {
            uint64_t failures, cause, due_ms;
        } retry;
        struct {
            uint64_t time_ms, heard_ms;
        } deletion;
        uint64_t count;   // ACKED: entries. PARTIAL: messages of the entry
    };
};

struct report_writer {  // zero: empty
    struct rt_buf bytes;
    struct rt_buf cluster;  // of `last`
    struct entry_origin last;
};
void report_add(struct report_writer *writer, const struct report_item *item);
void report_writer_fini(struct report_writer *writer);  // it is empty afterwards

struct report_reader {
    struct rt_reader reader;
    struct entry_origin last;
};
// Fails with RT_EUNSUPPORTED if the report has another version.
rt_err report_open(struct report_reader *reader, struct rt_bytes report);
// The item borrows from the report. Fails with RT_ENOTFOUND if there are no more items, and with
// RT_EPROTO if the item is malformed.
rt_err report_next(struct report_reader *reader, struct report_item *item);

#endif
