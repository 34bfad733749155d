// The messages of one queue, in memory or in a topic. A message is
//
//   [delayed] -> ready -> taken -> acknowledged
//
// A taken message never becomes ready again at this owner: the queue keeps the ids of requeued
// messages, and fetches their bodies. Expiry, limits and dead letters are the queue's work, too.
//
// No event or completion runs within a call of the queue, and none calls the backlog.
// Each started operation completes once, before `closed`.
//
// Loop: the queue's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_BACKLOG_H
#define GEMINGA_BROKER_LISTENERS_AMQP_BACKLOG_BACKLOG_H

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/core/queue_events.h"

struct amqp_queue_terms;

struct amqp_backlog_item {
    struct amqp_message_id id;
    const struct amqp_message *message;
    uint64_t ready_ms;   // wall time at which it was stored or became due; its TTL starts there
    uint32_t failures;   // from `raise_failures`, also at an earlier owner
    bool was_delivered;  // an earlier owner may have taken it, or it may be a copy
    // If the message expires or exceeds a limit, another region removes it and dead-letters it.
    bool is_judged_elsewhere;
};

struct amqp_backlog_counts {
    // The number of ready messages, including those not read yet. An append counts once `appended`
    // was called for it. While this is above 0, either `peek` has a message or `changed` is called
    // later.
    uint64_t ready;
    uint64_t unsure;       // `ready` may be too high by this; `changed` follows when it is known
    uint64_t ready_bytes;  // of bodies; it has to be exact only if the terms limit it
    uint64_t delayed;
    uint64_t withdrawals;  // rises when others have removed taken messages; see `is_taken`
    bool has_withheld;     // there may be messages that no count includes
    bool may_have_more;    // `ready` is 0, but `peek` has a message or `changed` follows
    bool is_recounting;    // the counts are partial, and must not be shown
    bool is_estimate;      // messages are in tiered storage, or counting them takes too long
    uint64_t end;          // for `has_counted`
    // What an estimate adds to `ready` and `ready_bytes`. No limit may be applied to these.
    int64_t correction;
    uint64_t missing_bytes;
};

// The state that a queue leaves to its next owner. It is stored soon after a change, and at an
// unload.
struct amqp_backlog_notes {
    uint32_t holders;  // consumers that would claim their place or messages
    bool has_had_consumer;
    uint32_t rewinds;  // counted by the backlog: how often a seek has brought messages back
};

struct amqp_backlog_death {
    struct amqp_message_id id;
    enum amqp_death_reason reason;
    uint32_t size;  // of the body
};
typedef void amqp_backlog_death_fn(void *context, struct amqp_backlog_death death);

struct amqp_backlog_events {
    // Called when the backlog is open. `is_exact` is set if it is new, or its last owner closed it
    // cleanly.
    void (*opened)(void *context, struct amqp_backlog_notes notes, bool is_exact);
    // Called once for each append, in order, even after `lost` and `close`. RT_EREFUSED: only this
    // message was not stored. After any other error it may have been stored, and the backlog is
    // lost.
    void (*appended)(void *context, rt_err err);
    void (*changed)(void *context);  // `peek` or `counts` may have a new result
    // Called if the backlog could not be opened, or its topic was closed. The queue calls only
    // `close` from now on.
    void (*lost)(void *context, rt_err err);
    void (*closed)(void *context);  // the last event; the backlog's memory is gone
};

struct amqp_backlog_op {
    void (*done)(struct amqp_backlog_op *op, rt_err err);
    uint64_t purged;                       // result of `purge`
    const struct amqp_backlog_item *item;  // result of `fetch`, valid during `done`
};

struct amqp_backlog {
    const struct amqp_backlog_kind *kind;
};

// Before `opened`, only `close` may be called. The members from `may_take` to `set_terms` may be
// NULL. A stream has only `append`, `counts`, `claim`, `set_terms` and `close`.
struct amqp_backlog_kind {
    // Takes its own reference or copy. A delayed message is not ready before its time.
    void (*append)(struct amqp_backlog *backlog, const struct amqp_message *message,
                   const struct amqp_publish_origin *origin);
    struct amqp_backlog_counts (*counts)(struct amqp_backlog *backlog);  // called for each message

    // Returns the oldest ready message of the highest priority, valid until `take` or the end of
    // the callback. Returns NULL if there is none, or it has to be read first. A backlog reads
    // ahead only after a peek, and little while nothing is taken.
    const struct amqp_backlog_item *(*peek)(struct amqp_backlog *backlog);
    void (*release)(struct amqp_backlog *backlog);  // gives back what was read ahead
    void (*take)(struct amqp_backlog *backlog);     // the message that `peek` has just returned
    // Takes a ready message by its id, whether or not it has been read. Returns false if there is
    // no such ready message.
    bool (*claim)(struct amqp_backlog *backlog, struct amqp_message_id id);

    // Returns a taken message if it is in memory, valid until the next call. Otherwise it returns
    // NULL and starts `op`, which fails with RT_ENOTFOUND if an operator has removed the message
    // for good. After other errors the queue reopens. It has up to a few hundred fetches in flight.
    const struct amqp_backlog_item *(*fetch)(struct amqp_backlog *backlog,
                                             struct amqp_message_id id, struct amqp_backlog_op *op);
    void (*ack)(struct amqp_backlog *backlog, struct amqp_message_id id);  // of a taken message
    // Called before each `take`. If it returns false, `changed` is called later.
    bool (*may_take)(struct amqp_backlog *backlog, struct amqp_message_id id);
    // Returns whether the counts are still incomplete, so no limit can be applied. If so, `changed`
    // is called later.
    bool (*awaits_count)(struct amqp_backlog *backlog);
    // Returns whether the counts cover the messages that were stored when they had this `end`, or
    // are an estimate. If not, `changed` is called when they do, or become one.
    bool (*has_counted)(struct amqp_backlog *backlog, uint64_t end);
    // Keeps a copy of a taken message for an administrator. Returns false, without starting `op`,
    // if the message is to be dropped. `op` fails only if the backlog is lost or closed.
    bool (*park)(struct amqp_backlog *backlog, struct amqp_message_id id,
                 enum amqp_death_reason reason, struct amqp_backlog_op *op);
    // Returns false if another region or an operator has removed this message since it was taken.
    bool (*is_taken)(struct amqp_backlog *backlog, struct amqp_message_id id);
    // Stores for later owners that a quorum queue's message was requeued at least `count` times.
    // Returns the highest known count.
    uint32_t (*raise_failures)(struct amqp_backlog *backlog, struct amqp_message_id id,
                               uint32_t count);
    // Records that a taken message waits to be stored as a dead letter. The record survives an
    // orderly move of the queue.
    void (*note_death)(struct amqp_backlog *backlog, struct amqp_backlog_death death);
    void (*keep_deaths)(struct amqp_backlog *backlog);  // also over a crash, since they wait
    // `visit` may claim and acknowledge its message.
    void (*visit_deaths)(struct amqp_backlog *backlog, amqp_backlog_death_fn *visit, void *context);
    void (*note)(struct amqp_backlog *backlog, struct amqp_backlog_notes notes);
    void (*note_client)(struct amqp_backlog *backlog);  // an application uses the queue here
    // Like broker_backlog_report_unused in broker/service/backlogs/backlog.h.
    bool (*note_unused)(struct amqp_backlog *backlog, bool is_unused, bool asks);
    // Called when a policy has changed the terms, which are borrowed during the call.
    void (*set_terms)(struct amqp_backlog *backlog, const struct amqp_queue_terms *terms);

    // Completes when all earlier acknowledgements are stored.
    void (*flush)(struct amqp_backlog *backlog, struct amqp_backlog_op *op);
    // Removes all ready messages, then flushes. The queue takes nothing meanwhile.
    void (*purge)(struct amqp_backlog *backlog, struct amqp_backlog_op *op);
    // Called before an empty queue's record is removed. Messages that other protocols store from
    // then on are not deleted with the queue. NULL if other protocols cannot store any.
    void (*note_end)(struct amqp_backlog *backlog, struct amqp_backlog_op *op);
    // `deletes`: the queue's record is gone, so the backlog tries to delete its topic before it
    // calls `closed`.
    void (*close)(struct amqp_backlog *backlog, bool deletes);
};

struct amqp_backlog_options {  // `address` and `terms` are borrowed during the call
    struct amqp_server *server;
    struct amqp_queue_address address;
    const struct amqp_queue_terms *terms;
    const uint64_t *held;  // the number of messages at clients, for statistics; may be NULL
    const struct amqp_backlog_events *events;
    void *context;
};

// Neither function fails: `opened` or `lost` is called later, unless the backlog is closed before.
struct amqp_backlog *amqp_memory_backlog_open(const struct amqp_backlog_options *options);
// Creates the topic and the subscription of a new queue.
struct amqp_backlog *amqp_topic_backlog_open(const struct amqp_backlog_options *options);

#endif
