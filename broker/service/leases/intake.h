// Turns the deliveries of a subscription into entries of a table: joins chunks, converts them to
// Kafka's batches or to singles, and finds their offsets.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_INTAKE_H
#define GEMINGA_BROKER_SERVICE_LEASES_INTAKE_H

#include "broker/service/leases/failures.h"
#include "broker/service/leases/stored.h"
#include "broker/service/offsets/polled.h"
#include "broker/topic/topic.h"

struct lease_intake {
    struct broker_subscription *subscription;
    struct lease_table *table;
    // Called when the search for an entry's offset has ended; only entries without a stamped offset
    // need one. After an error the entry is missing from the table.
    void (*searched)(struct lease_intake *intake, rt_err err);
    struct lease_failures failures;
    struct lease_stored stored;
    struct lease_search *search;           // no delivery is taken meanwhile
    struct rt_buf chunk_ordinals, chunks;  // of a message whose last chunk is still to come
    uint64_t next_ordinal;                 // behind the latest entry
    int64_t next_offset;
    int64_t compacted_start;  // compacted messages below this offset are finished
};

void lease_intake_fini(struct lease_intake *intake);
// Does not change the subscription.
void lease_intake_add(struct lease_intake *intake, const struct broker_delivery *delivery);
void lease_intake_add_compacted(struct lease_intake *intake,
                                const struct broker_polled_entry *polled);

#endif
