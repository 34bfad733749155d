// Brings the messages of a socket of the library nng to a loop. Private to runtime/real/.
//
// The library's threads put messages into the inbox and post a task, which calls on_message. Turns
// never run on these threads. A full inbox ends receiving, which peers notice through flow control.
#ifndef GEMINGA_RUNTIME_REAL_NNG_INBOX_H
#define GEMINGA_RUNTIME_REAL_NNG_INBOX_H

#include <nng/nng.h>
#include <pthread.h>

#include "runtime/backend.h"

enum { REAL_NNG_INBOX_MESSAGES = 256 };

struct real_nng_inbox {
    struct rt_nng_socket *owner;
    uint32_t sender;  // what rt_nng_hold returns
    bool is_held;     // the first message was held; belongs to the loop
    void (*on_delivered)(struct real_nng_inbox *inbox);  // ends each task, and may free the inbox
    // Called after a message was handled. `size` is what its peer has announced, and with REP
    // `pipe` is the library's id of its connection. The message is freed next, unless `is_held` is
    // set.
    void (*on_message)(struct real_nng_inbox *inbox, uint32_t pipe, size_t size);
    struct rt_task deliver;

    // The fields below are shared with the library's threads.
    pthread_mutex_t lock;
    nng_socket socket;
    nng_aio *receive;
    nng_msg *messages[REAL_NNG_INBOX_MESSAGES];
    unsigned first, count;
    size_t bytes;
    bool is_posted, is_receiving, is_started;
};

// ON THE LOOP

void real_nng_inbox_init(struct real_nng_inbox *inbox, struct rt_nng_socket *owner, uint32_t sender,
                         void (*on_delivered)(struct real_nng_inbox *inbox));
void real_nng_inbox_wake(struct real_nng_inbox *inbox);  // after a pause, a hold or a close
// Whether an inbox that has stopped receiving is idle: no task is posted, and no deliverable
// message waits.
bool real_nng_inbox_is_done(struct real_nng_inbox *inbox);
void real_nng_inbox_fini(struct real_nng_inbox *inbox);  // once it is done

// ON ANY THREAD

int real_nng_inbox_start(struct real_nng_inbox *inbox, nng_socket socket);  // an error of nng, or 0
// Waits for the library's callback. Received messages stay. Does nothing if it was not started.
void real_nng_inbox_stop_blocking(struct real_nng_inbox *inbox);

#endif
