// The oracle of offsets: those of messages, the ends of logs, and the commits of groups.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_KAFKA_OFFSETS_H
#define GEMINGA_TESTS_SIM_SYSTEM_KAFKA_OFFSETS_H

#include "tests/sim/system/kafka/process.h"

// Whether the topic has Kafka's compaction, and a later message with the key may be committed.
bool record_may_be_compacted(const struct message *message);
// By Kafka's compaction or by DeleteRecords.
bool record_may_be_removed(const struct message *message, struct audience_place place);
// For a consumer of Kafka, also if the namespace has no retention.
bool record_is_retained(const struct message *message, struct audience_place place);

// LOGS. The channel of a partition stands for that partition.

int64_t offsets_end(const struct channel *channel);        // the highest that any client was told
int32_t offsets_end_epoch(const struct channel *channel);  // the leader epoch of that client
// As in Kafka, a broker that has lost the partition unawares names the last start and end that it
// knows, but only to a request with an older leader epoch than the one under which they changed.
bool offsets_may_be_stale(const struct channel *channel, int32_t sent_epoch, int32_t shown_epoch);
void offsets_check_leader_epoch(const struct channel *channel, int32_t epoch);  // of Metadata
// `earlier_end` is offsets_end() from before the request was first sent.
void offsets_check_receipt(const struct channel *channel, const struct message *message,
                           int64_t offset, int64_t earlier_end);
void offsets_check_watermark(const struct channel *channel, int64_t watermark, int64_t least);
void offsets_check_record(const struct channel *channel, const struct message *message,
                          int64_t offset);
// A consumer has got no record from `first` to before `end`.
void offsets_check_gap(const struct channel *channel, int64_t first, int64_t end);
// The share group has got a record; its acknowledgement was confirmed.
void offsets_check_acquired(const struct channel *channel, const struct message *message,
                            int64_t offset);
void offsets_accept(const struct channel *channel, int64_t offset);
// A client asks to delete the records before `offset`.
void offsets_purge(const struct channel *channel, int64_t offset);
bool offsets_may_be_purged(const struct channel *channel, int64_t first, int64_t end);
// The topic was deleted or restored. Its offsets begin anew, and its applications use new groups.
void offsets_forget(unsigned region, unsigned topic);
// For a restore that clients outlive. They keep their groups, and no offset is used again.
void offsets_back_up(unsigned region, uint64_t time_ns);  // of what was confirmed before then
void offsets_restore(unsigned region);     // behind oracle_restore()

// COMMITS

struct commit {
    char group[KAFKA_NAME_SIZE], metadata[16];
    unsigned region, partition;
    int64_t offset;
    uint64_t sent_ns, confirmed_ns;  // 0: not confirmed
    struct transaction *txn;  // or NULL
    bool is_saved, may_be_lost;  // by the last backup; by a restore
};

void group_name_choose(struct kafka_process *process, const char *role);
// For each request that is sent. NULL: there are enough.
struct commit *commit_add(const struct kafka_process *process, unsigned partition, int64_t offset);
// Asks for the stable offset. The process must have no commit in flight.
void commit_fetch(struct kafka_process *process, unsigned partition, channel_answered *answered);
// Checks the response. Returns false if the process has to ask again.
bool commit_check_fetched(struct channel *channel, const void *answer, int64_t *offset);

#endif
