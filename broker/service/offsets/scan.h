// A scan hands out the committed messages of one topic of any broker, one by one, from an offset.
// It reads ahead, more for a caller that reads on, and follows a topic that moves. What it has read
// is dropped after a few seconds without use. The caller has checked the permission, and
// broker_offset_owners_serve() has been called.
//
// An entry whose messages cannot be read is one message, as in broker/forms/records.h: its payload
// is the entry, and the property BROKER_OPAQUE_HEADER has the reason.
//
// Loop: that of any service. While a read is under way, a scan may only be closed.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_SCAN_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_SCAN_H

#include "broker/service/handles/message.h"
#include "broker/service/offsets/owners.h"

// FILTERS (broker/features/queues/filters/expression.h). Each belongs to one loop.

struct filter_expression;
// The text is an SQL condition, or tags. Returns NULL, with the reason, if it is invalid.
struct filter_expression *broker_scan_filter_new(bool is_sql, struct rt_bytes text,
                                                 struct rt_why *why);
void broker_scan_filter_free(struct filter_expression *filter);  // may be NULL

// SCANS

struct broker_scan;

// `name` is a persistent partition, or a topic that is not partitioned. It is copied.
struct broker_scan *broker_scan_open(struct broker_service *service,
                                     const struct broker_name *name);
void broker_scan_close(struct broker_scan *scan);  // no callback follows; may be NULL

// What was read ahead is kept if the scan is at this offset, which must not be negative.
void broker_scan_seek(struct broker_scan *scan, int64_t offset);
// Returns the scan's offset. No message below it is still to come.
int64_t broker_scan_offset(const struct broker_scan *scan);
// Returns the bounds as of the last read that has ended with BROKER_OFFSETS_OK or
// BROKER_OFFSETS_OUT_OF_RANGE.
struct broker_offset_bounds broker_scan_bounds(const struct broker_scan *scan);

// Returns the next message that passes `filter`, which may be NULL. The message is valid until the
// next call of any function but broker_scan_offset and broker_scan_bounds. Subtracts its effort
// from `*work`, in units of a few nanoseconds. Returns NULL if a read is needed, or `*work` is used
// up.
const struct broker_message *broker_scan_peek(struct broker_scan *scan,
                                              struct filter_expression *filter, int64_t *work);
// Whether broker_scan_peek has returned NULL because a copy would not fit into memory. A read then
// waits for memory.
bool broker_scan_lacks_memory(const struct broker_scan *scan);
// Whether the message that was returned last is only the last chunk of one that is too large to
// join.
bool broker_scan_is_partial(const struct broker_scan *scan);
void broker_scan_advance(struct broker_scan *scan);  // the message that was returned last
// Called when the caller does not go on at once. Releases memory, all of it if memory is scarce.
void broker_scan_idle(struct broker_scan *scan);

struct broker_scan_read {
    uint64_t wait_ms;  // at the end of the topic
    size_t bytes_max;  // the first entry may be larger
    // Runs once, in a later turn, and may close the scan. BROKER_OFFSETS_OK may come without a
    // message: after a timeout, a gap in the offsets, throttling by a dispatch rate, or a lack of
    // memory.
    void (*done)(void *context, enum broker_offset_outcome outcome);
    void *context;
};
void broker_scan_read(struct broker_scan *scan, const struct broker_scan_read *read);

#endif
