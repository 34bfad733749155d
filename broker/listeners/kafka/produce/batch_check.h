// Checks a produced batch, and converts it to its topic's codec. The decompressed size is unknown
// in advance. So the check first runs on the event loop with a small size limit, and then on a
// thread with growing limits. The request reserves the memory for each limit.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_BATCH_CHECK_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_BATCH_CHECK_H

#include "broker/forms/produced.h"
#include "broker/listeners/kafka/core/request.h"
#include "runtime/work.h"

struct kafka_batch_check {
    struct kafka_request *request;
    struct rt_bytes sent;
    struct broker_batch_rules rules;
    int codec;          // of the topic; -1: any
    size_t growth_max;  // A batch that the codec would make larger by more keeps its own.
    kafka_step_fn *done;

    // The results, which are valid until kafka_batch_check_end().
    struct broker_batch_verdict verdict;
    struct proto_kafka_batch head;
    bool is_recompressed;  // The records of `head` are not in `sent`.

    struct rt_work work;  // private from here
    struct rt_list link;
    struct broker_form_scratch *own_scratch;  // NULL: it runs on the loop
    void *request_state;
};

// Returns true if the results are ready. Otherwise `done` runs in a later turn.
bool kafka_batch_check_start(struct kafka_batch_check *check);
void kafka_batch_check_end(struct kafka_batch_check *check);

#endif
