// The link of one loop to one queue. It outlives its pipes, and keeps what the next pipe has to
// repeat. Private to the folder.
//
//   PAUSED -> OPENING -> ATTACHED       any state -> ENDED
//      ^---------+-----------+
//
// A link is freed only by its own timers, so no callback can free it.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_LINK_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_LINK_H

#include "broker/listeners/amqp/link/search.h"

enum amqp_link_state { AMQP_LINK_PAUSED, AMQP_LINK_OPENING, AMQP_LINK_ATTACHED, AMQP_LINK_ENDED };

enum { AMQP_LINK_TICK_MS = 1000 };

struct amqp_link {
    uint64_t key;
    UT_hash_handle hh;
    struct amqp_links *links;
    struct amqp_destination *destination;
    enum amqp_link_state state;
    enum amqp_queue_result end;  // of all requests, once the link has ended
    struct amqp_search search;
    struct amqp_pipe pipe;
    unsigned failures;     // since it was last attached
    struct rt_timer step;  // ends a pause, or completes the requests of a link that has ended
    struct rt_timer tick;  // for deadlines, flushes and idleness
    unsigned idle_ticks;

    // Publishes without an answer. All sent ones are older than all unsent ones.
    struct rt_list sent, unsent;
    uint64_t publisher, last_sequence;
    uint64_t overdue_sequence;  // of the latest sent publish that was given up; 0: it was answered

    struct amqp_request *requests;  // uthash by serial, in the order in which they were asked
    uint64_t request_count;

    struct amqp_receiver *receivers;  // uthash by id
    struct rt_list settled;           // struct amqp_held; no FLUSH has confirmed them
    uint64_t settled_count, confirmed_count;
    unsigned flushes;  // under way
};

// Returns the link with this key, and opens it if there is none.
struct amqp_link *amqp_link_get(struct amqp_links *links, uint64_t key,
                                const struct amqp_destination *destination);
// Ends the link. The completions of its requests run in a later turn.
void amqp_link_end(struct amqp_link *link, enum amqp_queue_result result);

// Restarts the link's idle time and arms its tick. Called when it gets pending work or loses a
// receiver.
static inline void amqp_link_touch(struct amqp_link *link) {
    link->idle_ticks = 0;
    if (link->state == AMQP_LINK_ENDED)
        rt_timer_after(&link->step, 0);
    else if (!rt_timer_is_armed(&link->tick))
        rt_timer_after(&link->tick, AMQP_LINK_TICK_MS * RT_NS_PER_MS);
}

// Drops the request unless the link is attached.
static inline void amqp_link_send(const struct amqp_link *link,
                                  const struct amqp_queue_request *request) {
    if (link->state == AMQP_LINK_ATTACHED) amqp_pipe_send(&link->pipe, request);
}

static inline void amqp_complete(struct amqp_completion completion,
                                 const struct amqp_queue_event *answer) {
    if (completion.done) completion.done(completion.context, completion.cookie, answer);
}

// REQUESTS THAT GET AN ANSWER (requests.c)

// A request that gets an answer, other than a publish.
struct amqp_request {
    struct amqp_queue_request request;
    struct amqp_completion completion;
    uint64_t asked_ns;
    UT_hash_handle hh;
};

void amqp_requests_publish(struct amqp_link *link, const struct amqp_message *message,
                           struct amqp_letter letter, struct amqp_completion completion);
// Sends a request. The returned struct is valid until its completion begins.
struct amqp_request *amqp_requests_ask(struct amqp_link *link,
                                       const struct amqp_queue_request *request,
                                       struct amqp_completion completion);
// Removes the request without running its completion.
void amqp_requests_forget(struct amqp_link *link, struct amqp_request *query);
struct amqp_request *amqp_requests_find(const struct amqp_link *link, uint64_t serial);  // or NULL
void amqp_requests_answer(struct amqp_link *link, const struct amqp_queue_event *answer);
// Resends pending publishes through a new pipe. Resends other pending requests only if they are
// among the link's first `request_count`.
void amqp_requests_repeat(struct amqp_link *link, uint64_t request_count);
// Completes the requests that are at least `age_ms` old with `result`.
void amqp_requests_give_up(struct amqp_link *link, uint64_t age_ms, enum amqp_queue_result result);
bool amqp_requests_are_open(const struct amqp_link *link);

// SETTLEMENTS (settlements.c)

struct amqp_held {
    struct rt_list node;
    struct amqp_message_id id;
    uint64_t consumer;
    enum amqp_outcome outcome;
    uint32_t failures;  // before this delivery
};

// Sends CLAIM or SETTLE.
void amqp_held_send(const struct amqp_link *link, const struct amqp_held *held,
                    enum amqp_request_kind kind);
// Sends the settlement, and takes `held`, which is in no list.
void amqp_settlements_add(struct amqp_link *link, struct amqp_held *held);
// Like amqp_settlements_add, for a message that the CLOSE of its receiver requeues.
void amqp_settlements_add_abandoned(struct amqp_link *link, struct amqp_held *held);
void amqp_settlements_flush(struct amqp_link *link, struct amqp_completion completion);
void amqp_settlements_repeat(const struct amqp_link *link);
// Forgets settlements up to number `count`, counted since the link opened.
void amqp_settlements_forget(struct amqp_link *link, uint64_t count);

// RECEIVERS (receiver.c)

// Handles the events DELIVERY and ACTIVATED.
void amqp_receivers_notify(struct amqp_link *link, const struct amqp_queue_event *event);
void amqp_receivers_claim(struct amqp_link *link);
void amqp_receivers_cancel(struct amqp_link *link);

#endif
