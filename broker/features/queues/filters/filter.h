// The filter of a subscription or consumer: what its properties ask for, and the messages of an
// entry that pass it. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_FILTER_H
#define GEMINGA_BROKER_FEATURES_QUEUES_FILTERS_FILTER_H

#include "broker/features/queues/filters/expression.h"
#include "broker/features/queues/filters/masks.h"

// What is to happen to a message that no connected consumer accepts.
enum filter_unmatched {
    FILTER_UNMATCHED_DEFAULT,
    FILTER_UNMATCHED_KEEP,
    FILTER_UNMATCHED_DROP,
    FILTER_UNMATCHED_WRONG
};

// The filter that properties ask for. Borrows their values. A zeroed struct asks for nothing.
struct filter_request {
    struct rt_bytes texts[FILTER_DIALECTS];
    struct rt_bytes connection;  // JMS noLocal: messages of this connection are left out
    struct rt_bytes indexes;     // queue.indexes
    bool is_jms;  // jms.filtering; without it the other jms.* properties do not count
    bool forces_drop;
    enum filter_unmatched unmatched, jms_unmatched;
};
// Ignores a property that is not about filters.
void filter_request_add(struct filter_request *self, struct rt_bytes key, struct rt_bytes value);
enum filter_unmatched filter_request_unmatched(const struct filter_request *self);
// Whether the consumer wants every message at its index in the stored batch.
bool filter_request_keeps_indexes(const struct filter_request *self);
// Appends bytes that are equal for requests with the same texts, and nothing if there is no text.
void filter_request_write_identity(const struct filter_request *self, struct rt_buf *identity);

// A message passes if it matches all expressions. A zeroed struct lets every message pass.
struct filter {
    struct filter_expression *expressions[FILTER_DIALECTS];
    struct rt_buf connection;
};
// Fails with RT_EINVAL if a text is invalid. Then `why` names the property and the column, and the
// filter stays empty.
rt_err filter_init(struct filter *self, const struct filter_request *request, struct rt_why *why);
void filter_fini(struct filter *self);  // leaves it empty

// A filter may take this many steps for one entry, which is about a tenth of a second.
enum { FILTER_ENTRY_WORK_MAX = 1 << 24 };

// Writes the mask of the messages that pass, and adds its steps to `*work`. Placeholders of a
// compaction never pass. Returns false if the entry cannot be judged, because it is opaque or costs
// too much work; then all its messages pass. The result depends only on filter and entry.
bool filter_apply(struct filter *self, const struct broker_entry_messages *messages,
                  struct rt_bytes producer, uint64_t *mask, uint64_t *work);

#endif
