// Parses message ids and resume positions in requests for a trace. Pure.
#ifndef GEMINGA_BROKER_HTTP_TRACE_TRACE_IDS_H
#define GEMINGA_BROKER_HTTP_TRACE_TRACE_IDS_H

#include "proto/pulsar/managed_ledger.h"

struct trace_id {
    struct proto_ml_position position;
    int32_t partition;  // -1: not named
    int32_t index;      // within its batch; -1: not named
};

// Parses LEDGER:ENTRY[:PARTITION[:INDEX]] as the clients for Java and Go print it, and
// (LEDGER,ENTRY,PARTITION,INDEX) as those for C++ and Python do. Returns false if it is neither.
bool trace_id_parse(struct rt_bytes text, struct trace_id *id);
// Appends the first form, without the parts at its end that are not named.
void trace_id_print(const struct trace_id *id, struct rt_buf *out);

// Parses the position at which a search resumes, PARTITION:LEDGER:ENTRY.
bool trace_place_parse(struct rt_bytes text, struct trace_id *place);

#endif
