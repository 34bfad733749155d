// Asks some queues of a topic about offsets.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_READ_SHEET_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_READ_SHEET_H

#include "broker/listeners/rocketmq/read/reading.h"

struct rocketmq_row {
    struct broker_offset_lookup lookup;  // at first it asks for the end
    struct rocketmq_sheet *sheet;
    uint32_t queue;
    int64_t offset, value;  // the caller's; at first -1 and 0
};

struct rocketmq_sheet {
    struct rocketmq_request *request;
    struct rocketmq_topic topic;
    struct rocketmq_row *rows;
    size_t count, started, ended;
    enum broker_offset_outcome failure;  // `answered` may set it
    bool (*answered)(struct rocketmq_row *row);
    void (*done)(struct rocketmq_sheet *sheet);
    struct rocketmq_sheet *next;  // the caller's, like the next
    bool only_pops;               // the group has popped the topic, and has no offsets on it
};

// It lives as long as the request.
struct rocketmq_sheet *rocketmq_sheet_new(struct rocketmq_request *request,
                                          const struct rocketmq_topic *topic, uint32_t first,
                                          uint32_t count);
// Runs the lookups of the rows, then `done`, or ends the request with the reason. `answered` may be
// NULL, and returns true if it has set a further lookup for its row.
void rocketmq_sheet_fill(struct rocketmq_sheet *sheet, bool (*answered)(struct rocketmq_row *row),
                         void (*done)(struct rocketmq_sheet *sheet));

// Prints a row's key. The keys of mqadmin's tables are objects, so the tables are not valid JSON.
// The first key also begins the table.
void rocketmq_row_key_print(const struct rocketmq_row *row, struct rt_buf *out);

#endif
