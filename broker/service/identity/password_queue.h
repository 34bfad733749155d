// Hashes the passwords of one loop on another thread, one at a time.
//
// A storm of wrong passwords must not keep other clients out. So recent results are remembered for
// each host, as keyed digests, and the same password of the same host is not hashed again. And a
// password waits behind others if its host, or its user, has had a wrong one in the last minute.
//
// Loop: that of the open. Private to broker/service/identity.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_PASSWORD_QUEUE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_PASSWORD_QUEUE_H

#include "broker/auth/passwords.h"
#include "runtime/digest/sha256.h"
#include "runtime/loop.h"

struct broker_auth;
struct password_queue;

struct password_check {           // zeroed at first
    struct rt_bytes credentials;  // "user:password"; borrowed until `done`
    // RT_EACCESS: the password is wrong. RT_EBUSY: it has waited 5 s, or among too many suspects.
    // May free the check.
    void (*done)(struct password_check *check, rt_err err);

    struct rt_list link;  // private from here
    uint8_t digest[RT_SHA256_SIZE];
    unsigned host_slot, user_slot;
    uint64_t began_ns;
};

struct password_queue *password_queue_open(struct rt_loop *loop, const struct broker_auth *auth);
// No check waits. `closed` is deferred when the thread has ended.
void password_queue_close(struct password_queue *queue, struct rt_task *closed);

// Returns RT_OK or RT_EACCESS if the result is known, otherwise RT_EAGAIN. `peer` may be NULL.
RT_CHECK
rt_err password_queue_recall(struct password_queue *queue, struct password_check *check,
                             const char *peer);
// Follows RT_EAGAIN. `done` is called in a later turn.
void password_queue_add(struct password_queue *queue, struct password_check *check);
void password_queue_remove(struct password_queue *queue, struct password_check *check);

#endif
