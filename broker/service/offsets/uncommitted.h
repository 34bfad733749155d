// The lag of a Kafka group on a partition where it has no commit, and so no mirror
// (broker/service/mirrors). A Fetch request names no group. So the coordinator probes the partition
// periodically, and names the client that it is assigned to. The partition's owner then examines
// that client's polls. Statistics are as of the last probe. The owner stores nothing: the
// coordinator keeps the owner's observations (evidence) for the next owner.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_UNCOMMITTED_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_UNCOMMITTED_H

#include "broker/service/service.h"
#include "runtime/arena.h"

struct broker_remote_call;
struct broker_topic;

// Hashes of a client's id and of its host. Several clients may have the same key.
struct broker_client_key {
    uint32_t id, host;  // id 0: no client
};
struct broker_client_key broker_client_key_of(struct rt_bytes id, struct rt_bytes host);

// AT THE COORDINATOR. Loop: that of any service.

// What an owner has seen of a member. Zeroed: nothing.
struct broker_probe_evidence {
    int64_t first_offset, offset;  // of its first and of its last Fetch
    uint32_t stalled_s;
    bool has_hung;  // and has left
};
enum { BROKER_HUNG_STALL_S = 120 };
void broker_probe_evidence_write(struct rt_writer *writer,
                                 const struct broker_probe_evidence *evidence);
struct broker_probe_evidence broker_probe_evidence_read(struct rt_reader *reader);

struct broker_probe {
    struct rt_bytes subscription;  // the name of the missing mirror; empty: only load the topic
    struct broker_client_key client;
    struct broker_probe_evidence evidence;  // of the last answer
    uint32_t valid_s;  // for this time the lag is shown without another probe
    bool is_idle;      // the members have left; `client` had the partition last
};
// Sets the handler and the bytes of a call, whose topic the caller sets.
void broker_probe_prepare(const struct broker_probe *probe, struct broker_remote_call *call,
                          struct rt_arena *arena);

// The first byte of the answer. The evidence follows, unless the broker runs Geminga 0.4.
enum broker_probe_result {
    BROKER_PROBE_FORGOTTEN,  // the members have left in order, or there is nothing to follow
    BROKER_PROBE_FOLLOWED,
    BROKER_PROBE_ABANDONED  // the last member has hung, and records wait
};

// AT THE OWNER. Loop: the topic's.

void broker_probes_serve(struct broker_service *service);  // on every loop

struct broker_uncommitted {
    const char *subscription;
    int64_t offset;  // that the member fetches; once it has left, the first that it has fetched
    uint64_t records, stalled_s;
    bool is_idle;
};
// Returns the topic's first group without a commit, or the one after `previous`, or NULL if there
// is none.
const struct broker_uncommitted *broker_uncommitted_next(const struct broker_topic *topic,
                                                         const struct broker_uncommitted *previous);

#endif
