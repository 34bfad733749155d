// A client waits while the keys of its token's issuer are fetched (broker_auth_await_keys).
#ifndef GEMINGA_BROKER_AUTH_KEY_WAIT_H
#define GEMINGA_BROKER_AUTH_KEY_WAIT_H

#include "runtime/loop.h"

struct broker_key_wait;
typedef void broker_key_wait_fn(struct broker_key_wait *wait);
struct broker_key_wait {  // The caller zeroes it once; all members are private.
    broker_key_wait_fn *done;
    struct key_waiter *waiter;
};

// Cancels the wait without calling `done`. Returns whether it was in progress.
bool broker_key_wait_cancel(struct broker_key_wait *wait);

#endif
