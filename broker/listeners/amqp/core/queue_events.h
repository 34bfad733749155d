// What a session's end and a queue say to each other. The end attaches to a queue, sends requests
// and gets events; a link carries both in order. Requests and events are plain values, except for
// `message` and `stats`, which are borrowed during the call.
//
//   attach -> ATTACHED -> requests and events -> [ENDED] -> detach
//         \-> ENDED -> detach
//
// After a move or a broken link the end attaches again and sends, in this order: for each consumer
// CONSUME with `is_claim` and a CLAIM for each message whose settlement no FLUSH has confirmed;
// these settlements again, and the failures that no FLUSH has confirmed; CLAIMED; the requests that
// had no answer. A queue that expects claims delivers nothing until all its consumers are back or
// the grace time has passed.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_CORE_QUEUE_EVENTS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_CORE_QUEUE_EVENTS_H

#include "broker/service/backlogs/replay.h"

struct amqp_message;
struct amqp_server;

enum { AMQP_GRACE_MS_MIN = 1000 };  // of the setting `grace_ms`

// Identifies a message within its queue, across changes of owner. A later message has a larger id.
// In a topic it is the ledger and the entry; in a stream `low` is the offset.
struct amqp_message_id {
    int64_t high, low;
};

// Lets a stored queue recognise a publish that is repeated after a move.
struct amqp_publish_origin {
    uint64_t publisher;  // random, and the same for all attachments of one end to the queue
    uint64_t sequence;   // rises with each new publish
    uint64_t identity;   // of a dead letter, the same at all owners of its queue; 0: none
    bool is_repeat;      // it was sent before and may be stored
    bool is_copy;        // another publisher may have stored it, so it is marked as redelivered
    bool is_relayed;     // set by a stream: it comes from another broker
    bool is_probe;       // set by a full queue: the repeat is refused unless it is stored already
};

// REQUESTS. Kinds marked * get one ANSWER, unless their `serial` is 0 or ENDED comes first.
// Publishes are answered in order. Other requests do not wait for earlier publishes, so their
// answers may overtake.

enum amqp_request_kind {
    AMQP_REQUEST_PUBLISH,  // * `publish`; OK means stored. A full memory queue delays the answer
    AMQP_REQUEST_CONSUME,  // * `consumer`, `consume`; the answer precedes the first delivery
    AMQP_REQUEST_CREDIT,   //   `consumer`, `credit`: is added to the consumer's credit
    // * `consumer`: an id that needs no CONSUME; it holds the messages of a channel's gets until
    // its CLOSE. The reply is EMPTY, or a DELIVERY with the request's serial.
    AMQP_REQUEST_GET,
    AMQP_REQUEST_SETTLE,  //   `consumer`, `settle`
    // * `consumer`: the answer waits for any auto-delete, and no delivery follows it. The consumer
    // keeps its messages, and is forgotten when the last one is settled.
    AMQP_REQUEST_CANCEL,
    AMQP_REQUEST_CLOSE,    // * `consumer`: like CANCEL, and requeues all its messages
    AMQP_REQUEST_FLUSH,    // * is answered when all earlier acknowledgements are stored
    AMQP_REQUEST_DECLARE,  // * the counts; it restarts the time of x-expires
    AMQP_REQUEST_PURGE,    // *
    AMQP_REQUEST_DELETE,   // * `deletion`: removes the record and the messages; ENDED follows
    AMQP_REQUEST_STATS,    // *
    AMQP_REQUEST_CLAIM,  //   `consumer`, `settle.id`; gets and cancelled consumers need no CONSUME
    AMQP_REQUEST_CLAIMED,
    AMQP_REQUEST_KIND_COUNT
};

enum amqp_outcome {
    AMQP_OUTCOME_ACK,      // also for a no-ack consumer, when the message was written
    AMQP_OUTCOME_REQUEUE,  // basic.nack with requeue, basic.recover
    AMQP_OUTCOME_FAIL,     // basic.reject with requeue
    AMQP_OUTCOME_REJECT,   // without requeue: the message is a dead letter
    AMQP_OUTCOME_RELEASE,  // the client has not seen the message, so the delivery does not count
    AMQP_OUTCOME_COUNT
};

// The flow control of a consumer, apart from its prefetch. It is served while both numbers are
// above 0. A delivery takes one message and its `cost` in bytes; settlements give nothing back.
// Negative values take credit away.
struct amqp_credit {
    int64_t messages, bytes;
};

struct amqp_consume {
    struct amqp_credit credit;
    uint32_t prefetch;  // the queue lets it hold at most so many messages; 0: no limit
    int32_t priority;   // higher ones are served first
    bool is_exclusive;
    bool is_claim;    // the consumer had been accepted before this attachment
    bool was_active;  // with `is_claim`: it has had ACTIVATED
    bool is_of_stream;
    struct {
        struct broker_replay_start start;  // of a claim: behind what the client has got
        uint64_t mask;                     // streams.h
    } stream;
};

struct amqp_queue_request {
    enum amqp_request_kind kind;
    uint64_t serial;    // chosen by the end
    uint64_t consumer;  // chosen by the end at random, since all attachments share these ids
    union {
        struct {
            const struct amqp_message *message;
            struct amqp_publish_origin origin;
        } publish;
        struct amqp_consume consume;
        struct amqp_credit credit;
        struct {
            struct amqp_message_id id;
            enum amqp_outcome outcome;
            // If this is not 0, the request settles nothing and `consumer` is 0. It only repeats
            // the message's requeue count, which the queue may have missed.
            uint32_t failures;
        } settle;
        struct {
            bool if_unused, if_empty;
        } deletion;
        struct {
            bool needs_no_count;
        } declare;
    };
};

// EVENTS

enum amqp_queue_result {
    AMQP_QUEUE_OK,
    AMQP_QUEUE_EMPTY,          // GET
    AMQP_QUEUE_REFUSED,        // PUBLISH: not stored, as the queue's x-overflow demands
    AMQP_QUEUE_EXCLUSIVE_USE,  // CONSUME: 403
    AMQP_QUEUE_IN_USE,         // DELETE: 406
    AMQP_QUEUE_NOT_EMPTY,      // DELETE: 406
    AMQP_QUEUE_FAILED,         // the request may have been carried out or not
    AMQP_QUEUE_DELETED,        // ENDED: no queue has this id any more
    AMQP_QUEUE_MOVED,          // ENDED: the queue does not run here now; find its owner again
    AMQP_QUEUE_NOT_STORED,     // PUBLISH: refused by a quota or a limit of the broker
    AMQP_QUEUE_RESULT_COUNT
};

// All members are uint64_t. Totals count from the time when this owner opened the queue.
struct amqp_queue_stats {
    uint64_t ready, ready_bytes, unacked, unacked_bytes;
    uint64_t delayed;       // messages that wait for their time or for a retry
    uint64_t dead_waiting;  // dead letters whose copies are not stored yet
    uint64_t consumers;
    uint64_t active_consumer;  // the id of the exclusive or single active consumer, or 0
    uint64_t published, refused, delivered, gotten, redelivered, acked;  // totals
    uint64_t rejected, expired, overflowed, exhausted;  // totals, by the reason of death
    uint64_t is_counting;  // 1: `ready`, `ready_bytes` and `delayed` are partial
    uint64_t is_estimate;  // 1: they are estimated, as for messages in tiered storage
};

enum amqp_event_kind {
    AMQP_EVENT_ATTACHED,   // requests may be sent; a new queue's topic and subscription exist
    AMQP_EVENT_ANSWER,     // `serial`, `result`, `messages`, `consumers`, `stats`
    AMQP_EVENT_DELIVERY,   // `consumer`, `delivery`; for a get also `serial` and `messages`
    AMQP_EVENT_ACTIVATED,  // `consumer` is the single active consumer
    AMQP_EVENT_ENDED,      // `result`; the last event. Requests are ignored from now on
    AMQP_EVENT_PLACED,     // `consumer` of a stream begins at `delivery.id`; its ANSWER follows
    AMQP_EVENT_KIND_COUNT
};

struct amqp_delivery {
    struct amqp_message_id id;
    const struct amqp_message *message;
    uint32_t cost;            // in bytes of credit
    uint32_t delivery_count;  // the value of x-delivery-count; 0: no such header
    bool is_redelivered;
};

struct amqp_queue_event {
    enum amqp_event_kind kind;
    enum amqp_queue_result result;
    uint64_t serial, consumer;
    uint32_t messages;   // ready (DECLARE, GET) or removed (PURGE, DELETE)
    uint32_t consumers;  // DECLARE
    struct amqp_delivery delivery;
    const struct amqp_queue_stats *stats;  // STATS
};

// THE QUEUE'S SIDE OF A LINK. Loop: the queue's.

struct amqp_queue_address {
    struct rt_bytes space;  // "tenant/namespace"
    struct rt_bytes name;
    uint64_t id;
};

struct amqp_attachment;
// The callback may run within `request`, but not within `attach`, and must call no function of the
// host.
typedef void amqp_queue_event_fn(void *context, const struct amqp_queue_event *event);

// `queue_host` of struct amqp_server.
struct amqp_queue_host {
    // Attaches to a queue, and opens it from its record if it is not running. It keeps running
    // without attachments.
    struct amqp_attachment *(*attach)(struct amqp_server *server,
                                      const struct amqp_queue_address *address,
                                      amqp_queue_event_fn *on_event, void *context);
    void (*request)(struct amqp_attachment *attachment, const struct amqp_queue_request *request);
    // Ends an attachment in any state; no event follows. Its consumers are closed at once. With
    // `may_return` they are closed after the grace time instead, unless another attachment has
    // claimed them.
    void (*detach)(struct amqp_attachment *attachment, bool may_return);
    // Makes one attempt to delete the record of an unreachable queue. Works on any broker.
    void (*remove_record)(struct amqp_server *server, const struct amqp_queue_address *address);
};

#endif
