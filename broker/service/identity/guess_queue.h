// Limits the rate at which a host can try passwords of one user, on any number of connections.
//
// A login waits for its turn before its password is checked. A pause follows each turn that may be
// a wrong guess, but not one with the right password. The order must not reveal which password is
// right. So the largest group of logins with the same cleartext password goes first, which lets a
// fleet of the user's own clients in. Without such a group, the oldest login goes first.
//
// Loop: the one that opened it. Private to broker/service/identity.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_GUESS_QUEUE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_GUESS_QUEUE_H

#include "runtime/list.h"
#include "runtime/loop.h"

struct guess_queue;

struct guess_turn {         // zeroed at first
    uint64_t pair_key;      // of host and user; secret
    uint64_t password_key;  // 0: it is not known, as with SCRAM
    bool is_right;          // That is known already.
    // Called once, in a later turn, with RT_EBUSY if the login has waited too long. It must not use
    // the queue.
    void (*done)(struct guess_turn *turn, rt_err err);

    struct rt_list link;  // private from here
    uint64_t began_ns;
};

struct guess_queue *guess_queue_open(struct rt_loop *loop);
void guess_queue_close(struct guess_queue *queue);  // No login waits.
void guess_queue_add(struct guess_queue *queue, struct guess_turn *turn);
void guess_queue_remove(struct guess_turn *turn);  // harmless if it does not wait

#endif
