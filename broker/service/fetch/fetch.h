// A fetch reads entries of one topic or partition without a cursor: from a start, up to a size,
// waiting up to a time (range.h). It keeps nothing from being trimmed.
//
// It gets what an Exclusive reader would get: no markers, no messages of open or aborted
// transactions, delayed messages at once, offloaded entries like any others. It counts against the
// dispatch rates of the topic, its resource group and the broker, reads nothing from storage while
// its tenant's memory is short, and keeps the topic from being deleted as unused.
//
// A TOPIC OF ANOTHER BROKER is read by that broker, with the same result, after it has checked the
// user's credentials and permission. A broker of Apache Pulsar cannot do
// that, and the fetch is refused with BROKER_REASON_NOT_ALLOWED.
//
// Loop: that of any service. `done` runs there, once, in a later turn.
#ifndef GEMINGA_BROKER_SERVICE_FETCH_FETCH_H
#define GEMINGA_BROKER_SERVICE_FETCH_FETCH_H

#include "broker/service/fetch/range.h"
#include "broker/types/refusal.h"

struct broker_handle_user;
struct broker_principal;
struct broker_service;

// Caches a topic's owner between fetches, until a fetch is refused. With a cached owner, a fetch
// needs neither the first loop nor the metadata service. Starts zeroed.
struct broker_fetch_place {  // private
    bool is_here;
    struct rt_buf urls;  // of another broker, without and with TLS; each ends with a NUL
};
void broker_fetch_place_fini(struct broker_fetch_place *place);

// Owned by the caller, and zeroed but for its inputs, which are copied at the start.
struct broker_fetch {
    struct rt_bytes topic;  // a short or full name; of a partitioned topic, that of one partition
    struct broker_fetch_range range;
    // Needs the permission to consume; a revocation ends the fetch. The principal is charged for
    // bytes_min. If the caller runs on the topic's loop, it is also charged for what is read, which
    // may shrink the result. Borrowed until `done`. NULL if the caller has checked the permission.
    struct broker_principal *principal;
    struct rt_bytes subscription;  // the name for which the permission is checked; "": any
    // The credentials that another broker is shown, borrowed until `done`. NULL: a topic of another
    // broker is refused with BROKER_REASON_NOT_READY.
    const struct broker_handle_user *user;
    struct broker_fetch_place *place;  // borrowed until `done`; may be NULL
    // If `refusal` is NULL, `fetched` is the result, and may have no entries. The refusal is valid
    // during the call, which may free the fetch or start it again.
    void (*done)(struct broker_fetch *fetch, const struct broker_refusal *refusal);

    struct broker_fetched fetched;  // the caller releases it with broker_fetched_fini()
    bool is_out_of_range;           // with a refusal: the start lies behind the end of the topic

    struct broker_fetch_run *run;  // private
};

void broker_fetch_start(struct broker_service *service, struct broker_fetch *fetch);
// Ends the wait, for example because another partition of the same request has entries. The fetch
// completes soon with what it has. Harmless if it is not under way.
void broker_fetch_hurry(struct broker_fetch *fetch);
// `done` is not called, and the fetch may be freed at once. Harmless if it is not under way.
void broker_fetch_abandon(struct broker_fetch *fetch);

#endif
