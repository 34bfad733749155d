// The virtual topic __consumer_offsets of a namespace. It is a view of the coordinators' state
// (groups/offsets_topic), and exists unless a stored topic has that name.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_OFFSETS_TOPIC_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_OFFSETS_TOPIC_H

#include "broker/service/machines/machines.h"
#include "broker/service/offsets/lookup.h"

#define KAFKA_OFFSETS_TOPIC RT_BYTES_LITERAL("__consumer_offsets")

// One query of a partition, or one read from it. Owned by the caller, who sets the inputs and
// zeroes the rest. The inputs are borrowed until `done`.
struct kafka_offsets_read {
    struct rt_bytes space;
    uint32_t partition;
    struct broker_offset_request query;  // of ListOffsets or OffsetForLeaderEpoch
    bool fetches;  // in place of a request: the records from the offset `question.value` on
    size_t bytes_max;
    bool takes_large_record;  // the first one may exceed `bytes_max`
    // Runs once, in a later turn, with Kafka's error or 0.
    void (*done)(struct kafka_offsets_read *read, int16_t error);

    // Results. After a fetch, `answer.offset` is the log's end if no record is left, and otherwise
    // the requested offset.
    struct broker_offset_answer answer;
    struct rt_buf batch;  // empty if there is nothing to read; the caller frees it

    struct broker_machine_call call;  // private from here
    struct broker_machine_write write;
    int16_t error;
};

// Set by the module of groups.
struct kafka_offsets_topic {
    struct broker_machines *machines;  // each has the partition with its number
    void (*read)(struct broker_machines *machines, struct kafka_offsets_read *read);
};

#endif
