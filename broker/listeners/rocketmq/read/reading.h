// Single messages of a queue of any broker, their form for clients, and filters.
// The caller has checked the permission.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_READ_READING_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_READ_READING_H

#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/service/offsets/scan.h"

// Fills in `out` for the client of `conn`, with its locator. `topic` is the name for clients. It
// borrows from the arguments, and its properties lie in `scratch`, to which the caller may append.
// Properties that cannot pass are left out.
void rocketmq_message_render(const struct rocketmq_conn *conn, struct rt_bytes topic,
                             uint32_t queue, int64_t offset, const struct broker_message *stored,
                             struct rt_buf *scratch, struct proto_rocketmq_message *out);

// Finds the message with a locator. Owned by the caller, and borrowed with its inputs until `done`.
struct rocketmq_finding {
    struct rocketmq_request *request;  // lends its arena, and is not ended
    const struct rocketmq_topic *topic;
    int64_t locator;
    bool has_offset;  // only the message at `offset` is meant
    int64_t offset;
    // Empty, or the message has to have this UNIQ_KEY, or this id if it has none.
    struct rt_bytes id;
    // Runs once, in a later turn. If `refusal` and `message` are both NULL, the topic certainly has
    // no such message. The message lives as long as the request.
    void (*done)(struct rocketmq_finding *finding, const struct broker_refusal *refusal,
                 const struct proto_rocketmq_message *message);
};
void rocketmq_finding_start(struct rocketmq_finding *finding);
// Returns -1 if the locator fits no queue of the topic.
int64_t rocketmq_queue_of_locator(const struct rocketmq_topic *topic, int64_t locator);

// Returns true if the permission to consume the message's original topic is still unchecked, and
// sets `access` for rocketmq_request_permit_hiding_name(). Retries and dead letters need that
// check, since otherwise the easily obtained group permission would expose them. `access` borrows
// from the request.
bool rocketmq_origin_needs_check(struct rocketmq_request *request,
                                 const struct proto_rocketmq_message *message,
                                 struct broker_access *access);

// These two refuse the request if the filter is invalid, and return false or NULL then.
bool rocketmq_need_filter_type(struct rocketmq_request *request, struct rt_bytes type,
                               bool *is_sql);
struct filter_expression *rocketmq_need_filter(struct rocketmq_request *request, bool is_sql,
                                               struct rt_bytes text);

#endif
