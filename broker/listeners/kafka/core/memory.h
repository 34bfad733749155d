// The memory and the time of requests, which are charged to the account of their connection.
//
// A request reserves memory before it uses it: at its start, by the number of its items, and again
// before it lists or expands something. A small reservation is granted at once. A large one waits
// while it would make the account's memory in flight scarce. Waiting requests hold their frames,
// which may be what fills that memory. To avoid a deadlock, one connection of an account may
// overdraw on each loop.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_MEMORY_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_MEMORY_H

#include "broker/listeners/kafka/core/request.h"

enum {
    KAFKA_LIST_BYTES = 1 << 20,  // reserved for a list whose length is not known yet
    KAFKA_ITEMS_PER_STEP = 256   // a request with more items yields between them
};

// The most memory that one request may take, besides its frame. It scales with the machine's size.
size_t kafka_request_bytes_max(const struct rt_loop *loop);
// Estimates the memory of a request with this many names and other items, including its response.
size_t kafka_request_estimate(const struct kafka_request *request, size_t names, size_t items);

// Reserves `more` bytes beyond what the request has now. Returns true if it has them at once.
// Otherwise `granted` runs in a later turn, also if the connection has closed. A request that asks
// for more than kafka_request_bytes_max() is ended instead, and its connection is closed.
bool kafka_request_reserve(struct kafka_request *request, size_t more, kafka_step_fn *granted);
// Releases the unused part of the reservation, and charges any use beyond it. Called before a long
// wait.
void kafka_request_charge_memory(struct kafka_request *request);
// Charges `more` bytes for a response that grows with stored state, on any loop that has the arena.
// Returns 0, COORDINATOR_LOAD_IN_PROGRESS if memory is short now, or INVALID_REQUEST if the request
// is too large. After an error all later calls return it too.
int16_t kafka_request_grow_memory(struct kafka_request *request, size_t more);

// Runs `step` in a later turn, when the account is scheduled, and charges its time.
void kafka_request_yield(struct kafka_request *request, kafka_step_fn *step);

// FOR THE CONNECTION

bool kafka_conn_lacks_memory(struct kafka_conn *conn);
void kafka_request_release_memory(struct kafka_request *request);

#endif
