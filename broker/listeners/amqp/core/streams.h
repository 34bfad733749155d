// The arguments of streams and of their consumers, and the headers of their messages. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_STREAMS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_STREAMS_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/core/queue_events.h"

#define AMQP_STREAM_OFFSET "x-stream-offset"
#define AMQP_STREAM_FILTER "x-stream-filter"
#define AMQP_STREAM_MATCH_UNFILTERED "x-stream-match-unfiltered"

// Reads a number above 0 with one of the units Y, M, D, h, m and s. The result is at most
// AMQP_EXPIRATION_MS_MAX times 100, which is a thousand years.
bool amqp_stream_age_parse(struct rt_bytes text, uint64_t *ms);

// Sets `stream` of the terms from a consumer's arguments. Returns false if the offset is not valid.
bool amqp_stream_consume_read(struct rt_bytes arguments, uint64_t now_ms,
                              struct amqp_consume *consume);

// FILTERS. A request has no space for the filter's values. So the queue gets a bit mask, which lets
// some unwanted messages pass, and the session applies the exact filter.

bool amqp_stream_mask_admits(uint64_t mask, const struct amqp_message *message);
bool amqp_stream_filter_admits(struct rt_bytes arguments, const struct amqp_message *message);

// Returns the message with its offset in a header, which replaces the publisher's.
const struct amqp_message *amqp_stream_message(struct rt_slab_pool *pool,
                                               const struct amqp_message *message, int64_t offset);

#endif
