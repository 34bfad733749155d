// The module's state on one loop.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_STATE_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_WRITE_STATE_H

#include "broker/listeners/rocketmq/core/server.h"

enum rocketmq_line_kind {
    ROCKETMQ_LINE_KIND_MESSAGES,
    ROCKETMQ_LINE_KIND_VERDICTS,
    ROCKETMQ_LINE_KINDS
};

struct rocketmq_writing {
    struct rocketmq_line *lines[ROCKETMQ_LINE_KINDS];  // uthash by topic
    struct rt_buf gathered;        // struct broker_message, of an entry that appends share
    struct rt_expander *expander;  // NULL: no body was compressed yet
    bool is_closed;
};

static inline struct rocketmq_writing *rocketmq_writing_of(const struct rocketmq_server *server) {
    return server->states[ROCKETMQ_WRITE];
}

void rocketmq_writing_open(struct rocketmq_server *server);
void rocketmq_lines_close(struct rocketmq_server *server);
void rocketmq_writing_destroy(struct rocketmq_server *server);

#endif
