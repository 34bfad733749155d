// The number of partitions over which the keys of state machines are spread. It is stored with the
// partitioned topic before its first use, and lasts as long as the topic: with another number a key
// would belong to a partition that lacks its records. Private to broker/service/machines.
//
// Loop: the service's.
#ifndef GEMINGA_BROKER_SERVICE_MACHINES_PARTITION_COUNT_H
#define GEMINGA_BROKER_SERVICE_MACHINES_PARTITION_COUNT_H

#include "broker/service/service.h"
#include "meta/client/records.h"

struct broker_partition_count {
    struct broker_service *service;
    const struct broker_name *topic;
    uint32_t standard;  // for a topic that has to be created
    // Gets RT_ECORRUPT if the record is invalid, RT_EAGAIN if the topic is being deleted, and
    // RT_ECANCELED if the metadata service is unreachable or the read was cancelled.
    void (*done)(struct broker_partition_count *count, rt_err err);
    uint32_t partitions;  // the result; 0: not known, or the topic is being deleted
    bool is_reading;

    struct meta_record_op op;  // private from here
    struct rt_arena arena;
    struct broker_deadline deadline;
    unsigned parents;  // how many of tenant and namespace are known to exist
    bool is_cancelled;
};

// Reads the number, and creates the partitioned topic if it is missing, with its tenant and its
// namespace. May be repeated.
void broker_partition_count_read(struct broker_partition_count *count);
void broker_partition_count_cancel(struct broker_partition_count *count);  // `done` still runs

#endif
