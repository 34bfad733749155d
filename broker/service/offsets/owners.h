// Lookups and reads by offset at the owner of a topic, whichever broker that is. The caller has
// checked the permission.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_OWNERS_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_OWNERS_H

#include "broker/service/offsets/poll.h"
#include "broker/types/refusal.h"

enum {
    BROKER_OWNER_TIMEOUT_MS = 4000,  // for a topic that moves or is being loaded
    BROKER_OWNER_WAIT_MAX_MS = 10000,
    BROKER_OWNER_CHUNKED_BYTES_MAX = 15 << 20
};

// Lets this loop make and answer the calls. Called on every loop; a second call does nothing.
void broker_offset_owners_serve(struct broker_service *service);

// Like broker_offset_lookup_start(), but asks the topic's owner. It cannot delete records.
void broker_offset_lookup_at_owner(struct broker_service *service, const struct broker_name *name,
                                   struct broker_offset_lookup *lookup);
// Returns the refusal for an outcome other than BROKER_OFFSETS_OK. Its reason is temporary.
const struct broker_refusal *broker_offset_refusal(enum broker_offset_outcome outcome);

struct broker_remote_request;
// Returns false after refusing the call, if its topic must not be read or `r` has not parsed it
// exactly. The check is needed since any client can make a call when authorization is off.
bool broker_owner_call_is_valid(struct broker_remote_request *request, const struct rt_reader *r);

// READS, which scan.h makes

struct broker_owner_read {
    int64_t offset;
    uint32_t bytes_max, wait_ms;
};
struct broker_owner_result {
    enum broker_offset_outcome outcome;
    struct broker_offset_bounds bounds;
    struct broker_polled polled;  // without `chunks`: such a message is one entry
};
struct broker_remote_call;
// Sets the handler and the bytes of a call.
void broker_owner_read_prepare(const struct broker_owner_read *read,
                               struct broker_remote_call *call, struct rt_buf *bytes);
// The entries refer to `answer`. Returns false, and leaves no entries, if it is malformed.
bool broker_owner_result_decode(struct rt_slice answer, int64_t offset,
                                struct broker_owner_result *result);

// The reads of one topic of this broker. Zeroed at first.
struct broker_owner_poll {
    struct broker_poll *poll;
    struct broker_poll_item *item;
    struct broker_poll_round round;  // the caller sets `done`
};
void broker_owner_poll_start(struct broker_owner_poll *self, struct broker_service *service,
                             const struct broker_name *name, const struct broker_owner_read *read);
// Called in `done`. After a failure the poll has been closed.
struct broker_owner_result broker_owner_poll_collect(struct broker_owner_poll *self,
                                                     struct broker_service *service);
void broker_owner_poll_close(struct broker_owner_poll *self);  // between rounds; harmless if zeroed

#endif
