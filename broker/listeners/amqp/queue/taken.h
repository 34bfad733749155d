// The messages that a queue has taken from its backlog and not yet acknowledged there. Their bodies
// are in memory only shortly before a redelivery or dead-lettering.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_TAKEN_H
#define GEMINGA_BROKER_LISTENERS_AMQP_QUEUE_TAKEN_H

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/listeners/amqp/queue/queue.h"

// What a queue has to know of a message to decide about it.
struct amqp_traits {
    struct amqp_message_id id;
    uint64_t ready_ms, expiration_ms;
    uint32_t size;      // of the body
    uint32_t failures;  // deliveries that came back; only quorum queues count them
    uint8_t priority;
    bool is_redelivered;
    bool may_have_copies;      // a former owner or a failed attempt may have stored its dead letter
    bool is_judged_elsewhere;  // as of its last read (struct amqp_backlog_item)
};

enum amqp_place : uint8_t {
    AMQP_PLACE_NONE,        // between two of the others
    AMQP_PLACE_HELD,        // by a consumer
    AMQP_PLACE_RESTING,     // until its retry
    AMQP_PLACE_RETURNED,    // ready again
    AMQP_PLACE_PREFETCHED,  // ready again, and its body was asked for
    AMQP_PLACE_DEAD
};

struct amqp_taken {
    struct amqp_traits traits;
    UT_hash_handle hh;
    const struct amqp_message *message;  // NULL: it has to be fetched
    uint64_t order;  // while it rests, the end in ms of the loop; else the rank among the returned
    // While the backlog has ready messages, this message waits until `taken.head_total` reaches
    // `turn`.
    uint64_t turn;
    enum amqp_place place;
    enum amqp_death_reason reason;
    bool is_unread;  // It was claimed, and most traits are unknown until a fetch.
    bool is_fetching;
    bool is_parking;    // It is dead, and needs its body no more.
    bool awaits_claim;  // While it is held: it is in its holder's `unclaimed`.
    bool has_died;      // It stays dead even if it is claimed and given back.
    bool is_missing;    // An operator or another region has removed its entry.
    union {
        struct rt_pqueue_node node;  // resting, returned or prefetched
        struct {                     // held or dead
            struct rt_list link;
            union {
                struct amqp_queue_consumer *holder;
                struct amqp_copies *copies;  // dead_letters.c; one allocation, or NULL
            };
        };
    };
};

static inline struct amqp_taken *amqp_taken_first(const struct rt_pqueue *heap) {
    return heap->first ? rt_container_of(heap->first, struct amqp_taken, node) : NULL;
}

struct amqp_traits amqp_traits_of(const struct amqp_queue *queue,
                                  const struct amqp_backlog_item *item);
bool amqp_traits_precede(const struct amqp_traits *a, const struct amqp_traits *b);

void amqp_taken_init(struct amqp_queue *queue);
void amqp_taken_fini(struct amqp_queue *queue);  // acknowledges nothing

struct amqp_taken *amqp_taken_add(struct amqp_queue *queue, const struct amqp_traits *traits);
struct amqp_taken *amqp_taken_find(const struct amqp_queue *queue, struct amqp_message_id id);
// Takes a message from the backlog by its id. Returns NULL if the backlog lacks it.
struct amqp_taken *amqp_taken_claim(struct amqp_queue *queue, struct amqp_message_id id);
// The caller links a held or dead message into a list.
void amqp_taken_move(struct amqp_queue *queue, struct amqp_taken *taken, enum amqp_place place);
// Fetches the body into `message`, either at once or later; in that case the queue is woken.
void amqp_taken_fetch(struct amqp_queue *queue, struct amqp_taken *taken);
void amqp_taken_drop_body(struct amqp_taken *taken);
// Returns whether the tenant has memory for one more taken message. Otherwise the alarm is set.
bool amqp_taken_have_capacity(struct amqp_queue *queue);
// Called at the end of a turn: charges the tenant, and frees prefetched bodies that no client
// takes.
void amqp_taken_review(struct amqp_queue *queue);
// Raises the failure count of a quorum queue's message, taken or not, to at least `count`.
void amqp_taken_raise_failures(struct amqp_queue *queue, struct amqp_message_id id, uint32_t count);

// Whether a dead message is left to another region, until that region has removed it or is
// unreachable. A consumer there may hold it, and only one region may dead-letter it.
static inline bool amqp_taken_awaits_region(const struct amqp_taken *taken) {
    return taken->traits.is_judged_elsewhere &&
           (taken->reason == AMQP_DEATH_EXPIRED || taken->reason == AMQP_DEATH_MAXLEN);
}

// Whether a dead message that no queue accepts is kept for an administrator. Without a dead-letter
// exchange only a delivery limit parks; a rejection, TTL or length limit drops.
static inline bool amqp_taken_may_park(const struct amqp_queue *queue,
                                       const struct amqp_taken *taken) {
    return queue->backlog->kind->park && !taken->is_missing &&
           (queue->terms->has_dead_letter_exchange || taken->reason == AMQP_DEATH_DELIVERY_LIMIT);
}

// These four may free the message.
void amqp_taken_ack(struct amqp_queue *queue, struct amqp_taken *taken);
void amqp_taken_dead_letter(struct amqp_queue *queue, struct amqp_taken *taken,
                            enum amqp_death_reason reason);
void amqp_taken_settle(struct amqp_queue *queue, struct amqp_taken *taken,
                       enum amqp_outcome outcome);
// Called when the channel of the message's holder has closed.
void amqp_taken_abandon(struct amqp_queue *queue, struct amqp_taken *taken);

// Takes over the dead letters that were waiting at the last owner. Only the first call acts.
void amqp_taken_restore_dead(struct amqp_queue *queue);
// Stores which messages are dead, so that a crash does not make them ready again.
void amqp_taken_keep_dead(struct amqp_queue *queue);
void amqp_taken_retry_due(struct amqp_queue *queue);
// Forgets requeued messages that others have removed, which must not count for a limit.
void amqp_taken_forget_withdrawn(struct amqp_queue *queue);
// Acknowledges all requeued messages, and returns their number.
uint64_t amqp_taken_purge(struct amqp_queue *queue);

#endif
