// One fetch from a topic of another broker. That broker runs the fetch, and sends the result over
// the connections that handles share. Private to broker/service.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_FETCH_REMOTE_READ_H
#define GEMINGA_BROKER_SERVICE_FETCH_REMOTE_READ_H

#include "broker/service/fetch/range.h"
#include "broker/service/resolve.h"
#include "broker/types/refusal.h"

struct broker_handle_user;
struct broker_remote_read;

// Called at most once, in a later turn. It may move the entries out of `fetched`, and has to close
// the read.
typedef void broker_remote_read_fn(void *context, struct broker_fetched *fetched,
                                   const struct broker_refusal *refusal, bool is_out_of_range);

// Borrowed for the call of broker_remote_read_open().
struct broker_remote_read_options {
    const struct broker_handle_user *user;
    const struct broker_location *owner;
    struct rt_bytes topic;  // a full name
    struct rt_bytes subscription;
    struct broker_fetch_range range;  // within its limits
    broker_remote_read_fn *done;
    void *context;
};

// Returns NULL if this broker is starting or stopping.
struct broker_remote_read *broker_remote_read_open(
    struct broker_service *service, const struct broker_remote_read_options *options);
void broker_remote_read_hurry(struct broker_remote_read *read);  // ends the wait for new entries
void broker_remote_read_close(struct broker_remote_read *read);  // `done` is not called any more

#endif
