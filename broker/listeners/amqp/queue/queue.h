// The state of a running queue. Private to the folder.
//
//   OPENING -> OPEN -> ENDING -> CLOSING -> ENDED
//       \----------------^
//
// Requests and completions change the state and wake the queue. It does the resulting work at the
// end of the turn (life.c), and only there is it closed or freed.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_QUEUE_H

#include "broker/listeners/amqp/backlog/backlog.h"
#include "broker/listeners/amqp/core/tenants.h"
#include "broker/listeners/amqp/topology/vhost.h"
#include "runtime/hash.h"
#include "runtime/heap.h"

#define AMQP_NEVER UINT64_MAX

struct amqp_queues {
    struct amqp_queue *by_id;      // uthash of the queues that have not ENDED
    struct amqp_queue *by_number;  // of the same queues
    uint64_t last_number;
    size_t count;      // includes queues that have ENDED
    size_t handovers;  // that the next owner has not stored yet
    struct rt_log_limit log_limit;
    struct rt_timer drain;
    uint64_t drain_end_ns;  // 0: the broker has not begun to drain
    struct rt_task *drained, *closed;
};

struct amqp_attachment {
    struct amqp_queue *queue;       // NULL: the attachment has left it
    amqp_queue_event_fn *on_event;  // NULL after ENDED or the detach
    void *context;
    uint64_t number;  // A later attachment of the queue has a larger one.
    size_t refs;      // of the link, the queue, and each open request
    struct rt_list link, consumers;
    struct rt_timer grace;
    bool has_claimed;
};

// Where the answer to a request goes.
struct amqp_asker {
    struct amqp_attachment *attachment;  // held
    uint64_t serial;
};

enum amqp_queue_state {
    AMQP_STATE_OPENING,
    AMQP_STATE_OPEN,
    AMQP_STATE_ENDING,   // It ignores requests, and waits for the removal of its record.
    AMQP_STATE_CLOSING,  // It waits for the backlog.
    AMQP_STATE_ENDED     // It waits for the answers to its dead letters.
};

struct amqp_queue {
    uint64_t id;
    uint64_t number;  // A later queue of the loop has a larger one.
    UT_hash_handle hh, number_hh;
    struct amqp_server *server;
    struct amqp_tenant *tenant;
    struct amqp_queue_definition *definition;  // a copy; at first it has only the address
    const struct amqp_queue_terms *terms;      // of `definition`
    struct amqp_backlog *backlog;
    enum amqp_queue_state state;
    enum amqp_queue_result end;
    bool is_record_gone, has_new_terms;
    struct amqp_vhost_hold hold;
    struct amqp_vhost_sync sync;
    struct amqp_queue_watch watch;
    struct rt_flush work;
    struct rt_timer alarm;
    uint64_t alarm_ns;
    struct rt_list newcomers, attachments;  // before and after ATTACHED
    uint64_t last_number;                   // orders attachments, turns of consumers and requeues
    struct amqp_queue_stats totals;
    struct rt_account_wait turn_wait, memory_wait;
    size_t charged_bytes[AMQP_POOLS];  // for its taken messages
    uint64_t rest_end_ns;  // Until then the head is not read again, unless a client wants it.

    struct {  // taken.h
        struct amqp_taken *by_id;
        struct rt_pqueue returned, prefetched, resting;
        uint64_t returned_bytes;  // includes the prefetched messages
        uint64_t prefetched_bytes, held, held_bytes, dead, dead_bytes;
        uint64_t head_total;    // messages ever taken from the head of the backlog
        uint64_t withdrawals;   // of the backlog, when `by_id` was last compared with it
        struct rt_list unsent;  // dead messages for dead_letters.c to begin with
        uint64_t unsent_total;  // ever added there
        uint64_t ended_total;   // how many of these attempts have ended
        uint64_t prefetch_ns;   // when `prefetched` last changed
        bool has_restored;
    } taken;

    struct {  // consumers.h
        struct amqp_queue_consumer *by_id;
        struct amqp_queue_consumer *sole;  // the exclusive or single active consumer
        struct rt_pqueue line;
        struct rt_list applicants;
        struct rt_list due;         // of a stream: consumers that may read on
        uint32_t count, with_room;  // of subscribed consumers
        uint64_t room_since_ms;     // wall time since which `with_room` is above 0
        bool has_had_one;
    } consumers;

    struct {              // claims.h
        uint64_t end_ns;  // 0: the grace time is over
        uint32_t missing;
        struct amqp_backlog_notes noted;
    } grace;

    struct {  // publishes.h
        struct rt_list undecided, unanswered;
        struct rt_list appends;  // those of `unanswered` that the backlog is storing
        uint64_t appending, appending_bytes;
        struct amqp_copy_wait copy_wait;
        bool has_gap;  // A publish got no answer, so no later one gets any.
    } publishes;

    struct rt_list gets, inquiries;  // inquiries.h
    bool is_purging, has_had_client;
    bool drops_after_read;  // Messages above the length wait to be read, and are then dropped.
    struct amqp_dead_letters *dead_letters;  // NULL until the first one
    struct amqp_deletion *deletion;          // NULL unless the queue is being deleted
    uint64_t used_ns;                        // x-expires counts from here
    uint64_t spared_until_ns;                // The queue does not delete itself before.
    // The value of `taken.unsent_total` when dead letters last prevented an auto-delete, or 0 if
    // none is postponed.
    uint64_t postponed_total;
};

static inline uint64_t amqp_queue_now_ns(const struct amqp_queue *queue) {
    return rt_loop_now(queue->server->loop);
}

static inline uint64_t amqp_queue_grace_ns(const struct amqp_queue *queue) {
    return (uint64_t)queue->server->settings->grace_ms * RT_NS_PER_MS;
}

static inline void amqp_queue_wake(struct amqp_queue *queue) {
    rt_flush_later(queue->server->loop, &queue->work);
}

// While it is paused, no message leaves the head of the queue.
static inline bool amqp_queue_is_paused(const struct amqp_queue *queue) {
    return queue->grace.end_ns || queue->is_purging || queue->deletion;
}

// Counts a published or delivered message in this broker's load. A stored queue's topic does that
// itself.
static inline void amqp_queue_count_load(const struct amqp_queue *queue, size_t bytes) {
    if (queue->definition->topic.size) return;
    queue->server->service->pinned_messages++;
    queue->server->service->pinned_bytes += bytes;
}

uint64_t amqp_queue_wall_ms(const struct amqp_queue *queue);
// The queue keeps only its earliest alarm, so callers set theirs again on each run.
void amqp_queue_wake_after(struct amqp_queue *queue, uint64_t delay_ms);
// Returns whether the loop's time has reached the deadline, and sets the alarm if it has not.
bool amqp_queue_is_due_or_arm(struct amqp_queue *queue, uint64_t deadline_ns);
// Returns whether the tenant has memory to read a body. If not, the queue is woken once it has.
bool amqp_queue_may_read(struct amqp_queue *queue);
// Begins to end the queue. The first result counts, but AMQP_QUEUE_DELETED replaces any other.
void amqp_queue_end(struct amqp_queue *queue, enum amqp_queue_result result);
// The counts of the backlog together with the requeued messages.
struct amqp_backlog_counts amqp_queue_counts(const struct amqp_queue *queue);
// The number of ready messages to show. An estimate is not 0 while there may be a message.
uint64_t amqp_ready_to_show(const struct amqp_backlog_counts *counts);
// Returns whether the counts are too incomplete to apply a limit. If so, the queue is woken later.
bool amqp_queue_awaits_count(const struct amqp_queue *queue);
uint32_t amqp_count_for_client(uint64_t count);
uint32_t amqp_delivery_cost(const struct amqp_message *message);

void amqp_attachment_notify(const struct amqp_attachment *attachment,
                            const struct amqp_queue_event *event);
void amqp_attachment_drop(struct amqp_attachment *attachment);

struct amqp_asker amqp_asker_of(struct amqp_attachment *attachment, uint64_t serial);
// These two send ANSWER and drop the attachment.
void amqp_asker_answer_with(struct amqp_asker asker, struct amqp_queue_event answer);
void amqp_asker_answer(struct amqp_asker asker, enum amqp_queue_result result);

#endif
