// Hashes the passwords of one loop on another thread, one at a time, and detects guessing.
//
// A storm of wrong passwords must not lock other clients out. So recent results are cached per
// host, as keyed digests that include the stored hash, and a host's repeated password is not hashed
// again. Also, a password gets a lower priority if its host or its user had a wrong one in the last
// minute. A user name without a stored hash is treated like any other, and also costs a hash.
//
// A guessing host is paused after each wrong password. During the pause only its cached passwords
// are judged, so more connections give it no more guesses. A cached password would still be
// answered at once, so a host that guesses for one user also waits in guess_queue.h.
//
// Loop: the one that opened it. Private to broker/service/identity.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_PASSWORD_QUEUE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_PASSWORD_QUEUE_H

#include "runtime/digest/sha256.h"
#include "runtime/loop.h"

struct password_queue;

struct password_check {                    // zeroed at first
    struct rt_bytes user, password, hash;  // borrowed until `done`; without a hash it is wrong
    const char *peer;                      // may be NULL
    // Gets RT_EACCESS if the password is wrong, RT_EBUSY if it has waited too long or among too
    // many suspects, and RT_EAGAIN if it was not checked because its host is paused. May free the
    // check.
    void (*done)(struct password_check *check, rt_err err);
    // The host is guessing. The result must be delayed even for the right password, or a slow
    // answer would tell the client that its password is wrong.
    bool is_guess;
    // The host is guessing this user's password. It gets the result only after its turn in
    // guess_queue.h, under the two keys below.
    bool needs_turn;
    uint64_t pair_key, password_key;

    struct rt_list link;  // private from here
    uint8_t digest[RT_SHA256_SIZE];
    uint64_t host_key, user_key, began_ns;
};

struct password_queue *password_queue_open(struct rt_loop *loop);
// No check may be waiting. `closed` is deferred when the thread has ended.
void password_queue_close(struct password_queue *queue, struct rt_task *closed);

// Returns RT_OK or RT_EACCESS if the result is known, otherwise RT_EAGAIN. Sets `is_guess`.
rt_err password_queue_recall(struct password_queue *queue, struct password_check *check);
// Counts and returns a result of SCRAM, for `user` and `peer`; `proven_id` is 0 after a wrong
// proof. Returns RT_EAGAIN if the host is paused, and must not learn the result. Sets `is_guess`.
rt_err password_queue_record_proof(struct password_queue *queue, struct password_check *check,
                                   uint64_t proven_id);
// Whether the host of a check that has passed password_queue_recall is paused.
bool password_queue_is_paused(const struct password_queue *queue,
                              const struct password_check *check);
// Queues a check after password_queue_recall has returned RT_EAGAIN, unless its host is paused.
// `done` is called in a later turn.
void password_queue_add(struct password_queue *queue, struct password_check *check);
void password_queue_remove(struct password_queue *queue, struct password_check *check);

#endif
