// What a search looks for, and where. Pure.
#ifndef GEMINGA_BROKER_HTTP_SEARCH_QUERY_H
#define GEMINGA_BROKER_HTTP_SEARCH_QUERY_H

#include "broker/features/queues/filters/expression.h"
#include "proto/pulsar/managed_ledger.h"

// A bound of a search: the position just before a message, which need not exist. It stays valid
// when the topic moves.
struct search_bound {
    struct proto_ml_position position;
    uint32_t index;  // in a batch
};

// Reads LEDGER:ENTRY or LEDGER:ENTRY:INDEX. Returns false for any other text.
bool search_bound_parse(struct rt_bytes text, struct search_bound *bound);
int search_bound_compare(struct search_bound a, struct search_bound b);
struct search_bound search_bound_behind(struct proto_ml_position position);

struct search_query {
    struct search_bound from, to;  // `to` is not included
    uint64_t since_ms, until_ms;   // publish times; `until_ms` is not included
    uint64_t offset_min;           // hides the messages whose stamp gives them a lower offset
    bool is_backward;
    struct rt_bytes key, text;         // empty: any
    struct filter_expression *filter;  // NULL: any
    uint64_t limit;                    // of messages in the answer
    uint64_t payload_bytes;            // of each message in the answer
};

enum search_verdict { SEARCH_DIFFERS, SEARCH_MATCHES, SEARCH_TOO_COSTLY };

// Returns the key as its producer gave it. `scratch` has the memory if it is stored in Base64.
struct rt_bytes search_message_key(const struct broker_entry_message *message,
                                   struct rt_buf *scratch);
// Applies key and filter, and adds the filter's steps to `work`.
enum search_verdict search_metadata_judge(const struct search_query *query,
                                          const struct broker_entry_message *message,
                                          struct rt_bytes producer, uint64_t *work);
bool search_payload_matches(const struct search_query *query, struct rt_bytes payload);

#endif
