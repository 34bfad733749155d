// Runs the engine of one queue. The rig replaces its vhost, the targets of its dead letters, and
// its topic, for which a backlog in memory with slow fetches stands. The body of a message is its
// number, counted from 1, which is also its id. Each call lets `step_ns` pass.
#ifndef GEMINGA_TESTS_SIM_AMQP_QUEUE_RIG_H
#define GEMINGA_TESTS_SIM_AMQP_QUEUE_RIG_H

#include "broker/listeners/amqp/backlog/backlog.h"
#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/server.h"
#include "runtime/account.h"
#include "runtime/sim/sim.h"

enum { RIG_MESSAGES = 2000, RIG_ENDS = 4, RIG_TARGETS = 2, RIG_GRACE_MS = 3000 };

struct rig_end {
    struct amqp_attachment *attachment;
    unsigned answers, deliveries;
    struct amqp_queue_event answer, delivery;  // the latest
    enum amqp_queue_result end;
};

struct rig {
    // The test sets these.
    struct amqp_settings settings;
    struct amqp_queue_definition record;
    struct amqp_backlog_notes notes;  // also a result
    bool has_crashed;
    unsigned backlog;  // messages that the last owner has left
    bool lacks_metadata;
    bool is_recounting;  // the backlog's counts are incomplete
    bool is_estimate;
    size_t target_count;
    enum amqp_queue_result target_results[RIG_TARGETS];
    uint64_t step_ns;
    uint64_t fetch_ms;       // 0: a fetch takes some microseconds
    uint64_t change_ms;      // the same for the removal of the record
    bool has_storage;        // for the pages of a backlog in memory
    unsigned fault_percent;  // of their writes and reads
    void (*on_delivery)(const struct amqp_queue_event *event);

    struct rt_sim *sim;
    struct rt_sim_node *node;
    struct amqp_server server;
    struct rig_end ends[RIG_ENDS];
    unsigned published, pages_read;
    unsigned copies[RIG_TARGETS][RIG_MESSAGES + 1];
    bool is_acked[RIG_MESSAGES + 1];  // in the backlog
};
extern struct rig rig;

void rig_open(uint64_t seed);
void rig_close(void);  // asserts that the queue ends and frees its messages
void rig_wait_ms(uint64_t duration_ms);

void rig_attach(unsigned end);
void rig_detach(unsigned end, bool may_return);
void rig_send(unsigned end, struct amqp_queue_request request);
void rig_publish(unsigned count);  // from the first end
void rig_change_terms(void);
void rig_unload(void);
struct amqp_queue_stats rig_stats(void);

#endif
