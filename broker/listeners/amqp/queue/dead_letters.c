#include "broker/listeners/amqp/queue/dead_letters.h"

#include <stdlib.h>

#include "broker/config/config.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/link/links.h"
#include "broker/listeners/amqp/queue/handover.h"
#include "broker/listeners/amqp/topology/route.h"
#include "broker/service/identity/further.h"
#include "runtime/backoff.h"
#include "runtime/digest/siphash.h"
#include "runtime/sort.h"

enum {
    LETTERS_MAX = 512,  // under way
    LETTER_BYTES_MAX = 4 << 20,
    // Refused publishes cannot wait in the backlog, so they may exceed the limits above.
    REFUSED_BYTES_MAX = 16 << 20,
    // The number of failed messages retried in each round. Each success among them allows two more.
    RETRY_PROBES = 32,
    WARNING_INTERVAL_S = 60,
    KNOWN_TARGETS = 16
};

// The target queues that have stored a copy of a dead message.
struct amqp_copies {
    size_t count;
    uint64_t queues[];  // ids, ascending between two attempts
};

// One attempt.
struct letter {
    struct rt_list link;
    struct amqp_dead_letters *letters;
    struct amqp_taken *taken;            // NULL for a refused publish
    const struct amqp_message *refused;  // NULL for a taken message
    struct amqp_letter of_refused;
    struct amqp_passing *passing;  // NULL: no sender waits for the outcome
    uint64_t number;
    struct amqp_handover *handover;  // NULL unless the queue has moved
    size_t handover_index;
    size_t size, answers_missing;
    bool is_retry, has_failed;
    bool has_choice;   // of its route
    bool is_in_doubt;  // a copy that has failed may be stored
    bool has_copy;     // a queue has stored it, in this attempt or an earlier one
    bool needs_copy;   // It is at-least-once, and no queue has stored it yet.
};

struct amqp_dead_letters {
    struct amqp_queue *queue;
    struct rt_list unrouted;  // struct letter
    struct rt_list sent;      // struct letter, of a taken message and awaiting answers
    struct rt_list failed;    // struct amqp_taken
    size_t count, bytes;      // of all letters
    uint64_t last_number;
    struct amqp_vhost_sync sync;
    struct broker_origins_wait origins_wait;
    uint64_t syncing_number, synced_number;  // the last letter before a sync; equal if none runs
    uint64_t sync_retry_ns, retry_ns, warning_ns;
    struct known_target {
        uint64_t id, generation;  // of the queue, and of the rules
        bool keeps_denials, has_origins;
    } targets[KNOWN_TARGETS];
};

static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct amqp_dead_letters *letters = rt_container_of(sync, struct amqp_dead_letters, sync);
    if (err) {
        letters->syncing_number = letters->synced_number;
        letters->sync_retry_ns =
            amqp_queue_now_ns(letters->queue) + rt_backoff_max_ns(RT_RETRY_NORMAL, 1);
    }
    letters->synced_number = letters->syncing_number;
    amqp_queue_wake(letters->queue);
}

static void sync_request(struct amqp_dead_letters *letters) {
    if (!amqp_queue_is_due_or_arm(letters->queue, letters->sync_retry_ns)) return;
    letters->syncing_number = letters->last_number;
    amqp_vhost_sync_start(&letters->sync, letters->queue->hold.vhost);
}

static struct amqp_dead_letters *letters_ensure(struct amqp_queue *queue) {
    if (queue->dead_letters) return queue->dead_letters;
    struct amqp_dead_letters *letters = queue->dead_letters = RT_NEW(struct amqp_dead_letters);
    letters->queue = queue;
    letters->sync.done = on_vhost_synced;
    rt_list_init(&letters->unrouted);
    rt_list_init(&letters->sent);
    rt_list_init(&letters->failed);
    return letters;
}

static bool window_has_capacity(const struct amqp_dead_letters *letters) {
    return letters->count < LETTERS_MAX && letters->bytes < LETTER_BYTES_MAX;
}

// No letter starts during the grace time, when the former owner may still claim a message whose
// copies it has sent.
static bool may_begin_dead_lettering(const struct amqp_queue *queue) {
    return !queue->grace.end_ns && !queue->server->queues->drain_end_ns;
}

// DENIALS. A Deny rule on one of the queue's topics also applies to its dead letters.

// Returns the topic whose Deny rules apply to `target`. That is its x-pulsar-topic if it has one:
// it writes there, and a Deny on that topic also covers its own.
static struct rt_bytes topic_of(const struct amqp_queue_definition *target) {
    if (!target) return RT_BYTES_LITERAL("");
    return target->terms.pulsar_topic.size ? target->terms.pulsar_topic : target->topic;
}

// Whether every Deny on the queue's messages also applies to `target`. If `target` is NULL, whether
// the queue's messages have no Deny at all.
static bool target_keeps_deny_rules(struct amqp_dead_letters *letters,
                                    const struct amqp_queue_definition *target) {
    const struct amqp_queue *queue = letters->queue;
    const struct broker_service *service = queue->server->service;
    if (!service->auth) return true;
    const uint64_t id = target ? target->address.id : UINT64_MAX;
    const uint64_t generation = broker_rules_generation(service);
    struct known_target *known = &letters->targets[id % KNOWN_TARGETS];
    const struct rt_bytes topic = topic_of(target);
    if (known->id == id && known->generation == generation) return known->keeps_denials;
    *known = (struct known_target){
        id, generation,
        broker_rules_permit_copy(service, queue->definition->topic, topic) &&
            broker_rules_permit_copy(service, queue->terms->pulsar_topic, topic),
        false};
    return known->keeps_denials;
}

static void on_origins_wait_over(struct broker_origins_wait *wait) {
    amqp_queue_wake(rt_container_of(wait, struct amqp_dead_letters, origins_wait)->queue);
}

// Records the queue's topics as origins of each target's topic, since other protocols do not check
// a dead letter's history. Returns whether that is stored for all targets; if not, the queue is
// woken to retry.
static bool target_origins_store(struct amqp_dead_letters *letters,
                                 const struct amqp_route *route) {
    const struct amqp_queue *queue = letters->queue;
    const struct broker_service *service = queue->server->service;
    bool have_all = true;
    for (size_t i = 0; service->auth && i < route->count; i++) {
        const struct amqp_queue_definition *target = route->targets[i].queue;
        struct known_target *known = &letters->targets[target->address.id % KNOWN_TARGETS];
        if (!target_keeps_deny_rules(letters, target) || known->has_origins) continue;
        known->has_origins =
            broker_letter_origin_record(service, queue->definition->topic, topic_of(target));
        known->has_origins &=
            broker_letter_origin_record(service, queue->terms->pulsar_topic, topic_of(target));
        have_all &= known->has_origins;
    }
    if (!have_all)
        broker_origins_await(service->auth, &letters->origins_wait, on_origins_wait_over);
    return have_all;
}

// COPIES

static void copy_list_reserve(struct amqp_taken *taken, size_t more) {
    size_t count = taken->copies ? taken->copies->count : 0;
    taken->copies =
        rt_realloc(taken->copies, sizeof(struct amqp_copies) + (count + more) * sizeof(uint64_t));
    taken->copies->count = count;
}

static bool copies_include(const struct amqp_copies *copies, uint64_t queue) {
    return bsearch(&queue, copies->queues, copies->count, sizeof(queue), rt_order_u64) != NULL;
}

// FAILURES

static void failed_letters_retry(struct amqp_dead_letters *letters, unsigned count) {
    for (; count && !rt_list_is_empty(&letters->failed); count--) {
        rt_list_push_back(&letters->queue->taken.unsent, rt_list_pop_front(&letters->failed));
        letters->queue->taken.unsent_total++;
    }
}

static void failed_letter_add(struct amqp_dead_letters *letters, struct amqp_taken *taken,
                              bool is_first_failure) {
    const struct amqp_queue *queue = letters->queue;
    const struct amqp_queue_address *address = &queue->definition->address;
    uint64_t now_ns = amqp_queue_now_ns(queue);
    qsort(taken->copies->queues, taken->copies->count, sizeof(uint64_t), rt_order_u64);
    if (rt_list_is_empty(&letters->failed))
        letters->retry_ns = now_ns + rt_backoff_max_ns(RT_RETRY_NORMAL, 1);
    rt_list_push_back(&letters->failed, &taken->link);
    if (amqp_taken_awaits_region(taken)) return;
    if (is_first_failure) amqp_taken_keep_dead(letters->queue);
    amqp_count(queue->server, AMQP_STATISTIC_DEAD_LETTER_FAILURES, 1);

    if (now_ns < letters->warning_ns) return;
    letters->warning_ns = now_ns + WARNING_INTERVAL_S * RT_NS_PER_S;
    if (!rt_log_allows(&queue->server->queues->log_limit, "amqp")) return;
    rt_log_warn("amqp",
                "dead letters wait for a full, unreachable or missing target, or for one that "
                "lacks a Deny of their topic namespace=%.*s queue=%.*s",
                AMQP_TEXT(address->space), AMQP_TEXT(address->name));
}

// PARKING. The message stays dead meanwhile, and is in no list. No claim can take it, since the
// grace time is over.

struct parking {
    struct amqp_backlog_op op;
    struct amqp_queue *queue;
    struct amqp_taken *taken;
};

static void on_message_parked(struct amqp_backlog_op *op, rt_err err) {
    struct parking *parking = rt_container_of(op, struct parking, op);
    struct amqp_queue *queue = parking->queue;
    if (!err && queue->state == AMQP_STATE_OPEN) {
        queue->taken.ended_total++;
        amqp_taken_ack(queue, parking->taken);
    }
    amqp_queue_wake(queue);
    rt_free(parking);
}

// Starts parking a dead message. Returns false if it can be acknowledged at once instead.
static bool parking_start(struct amqp_queue *queue, struct amqp_taken *taken) {
    if (!amqp_taken_may_park(queue, taken)) return false;
    struct parking *parking = rt_alloc(sizeof(*parking));
    *parking = (struct parking){.op.done = on_message_parked, .queue = queue, .taken = taken};
    amqp_taken_drop_body(taken);
    taken->is_parking =
        queue->backlog->kind->park(queue->backlog, taken->traits.id, taken->reason, &parking->op);
    if (!taken->is_parking) rt_free(parking);
    return taken->is_parking;
}

// LETTERS

static struct letter *letter_new(struct amqp_dead_letters *letters, size_t size) {
    struct letter *letter = RT_NEW(struct letter);
    letter->letters = letters;
    letter->number = ++letters->last_number;
    letter->size = size;
    letters->count++;
    letters->bytes += size;
    amqp_tenant_charge(letters->queue->tenant, AMQP_POOL_FLIGHT, size);
    rt_list_push_back(&letters->unrouted, &letter->link);
    return letter;
}

static void sent_letters_hand_over(struct amqp_dead_letters *letters) {
    const struct amqp_queue *queue = letters->queue;
    size_t count = 0;
    if (queue->end != AMQP_QUEUE_MOVED || queue->server->is_stopping) return;
    rt_list_each (node, &letters->sent) count++;
    if (!count) return;
    struct amqp_handover *handover = amqp_handover_start(queue, count);
    while (count--) {
        struct letter *letter =
            rt_container_of(rt_list_pop_front(&letters->sent), struct letter, link);
        letter->handover = handover;
        letter->handover_index = amqp_handover_add(handover, letter->taken->traits.id);
    }
}

static void letter_end(struct letter *letter) {
    struct amqp_dead_letters *letters = letter->letters;
    sent_letters_hand_over(letters);
    rt_list_remove(&letter->link);
    letter->has_failed |= letter->needs_copy;
    const bool is_stored = !letter->has_failed && letter->has_copy;
    if (letter->handover)
        amqp_handover_resolve(letter->handover, letter->handover_index, is_stored);
    if (letter->passing) {
        *letter->passing = (struct amqp_passing){.is_stored = is_stored};
        letters->queue->totals.overflowed += is_stored;
    }
    if (letter->taken && letters->queue->state == AMQP_STATE_OPEN) {
        const bool is_parking = !letter->has_failed && !letter->has_copy &&
                                parking_start(letters->queue, letter->taken);
        letters->queue->taken.ended_total += !is_parking;
        if (letter->has_failed) {
            letter->taken->traits.may_have_copies |= letter->is_in_doubt;
            failed_letter_add(letters, letter->taken, !letter->is_retry);
        } else {
            if (!is_parking) amqp_taken_ack(letters->queue, letter->taken);
            if (letter->is_retry) failed_letters_retry(letters, 2);
        }
    }
    letters->count--;
    letters->bytes -= letter->size;
    amqp_tenant_release(letters->queue->tenant, AMQP_POOL_FLIGHT, letter->size);
    amqp_message_drop(letter->refused);
    rt_free(letter);
    amqp_queue_wake(letters->queue);
}

static void on_copy_answered(void *context, uint64_t target,
                             const struct amqp_queue_event *answer) {
    struct letter *letter = context;
    if (answer->result == AMQP_QUEUE_OK) {
        letter->needs_copy = false;
        letter->has_copy = true;
        if (letter->taken && letter->letters->queue->state == AMQP_STATE_OPEN) {
            struct amqp_copies *copies = letter->taken->copies;
            copies->queues[copies->count++] = target;
        }
    } else if (answer->result != AMQP_QUEUE_DELETED ||
               (letter->taken && (!letter->is_retry || letter->has_choice))) {
        // The letter is routed again: another broker may have redeclared a deleted target, or an
        // exchange would now choose another target.
        letter->has_failed = true;
        letter->is_in_doubt |= answer->result == AMQP_QUEUE_FAILED;
    }
    if (--letter->answers_missing == 0) letter_end(letter);
}

// Returns the letter's identity. It includes the time, since a restored cluster reuses message ids.
// After a seek a message is dead-lettered anew.
static struct amqp_letter letter_describe(const struct letter *letter) {
    const struct amqp_queue *queue = letter->letters->queue;
    const struct amqp_taken *taken = letter->taken;
    uint8_t bytes[3 * sizeof(uint64_t)];
    if (!taken) return letter->of_refused;
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    rt_write_be64(&w, (uint64_t)taken->traits.id.high);
    rt_write_be64(&w, (uint64_t)taken->traits.id.low);
    rt_write_be64(&w, taken->message->published_ms);
    return (struct amqp_letter){
        rt_siphash(queue->id, queue->grace.noted.rewinds, RT_BYTES(bytes, sizeof(bytes))),
        taken->traits.may_have_copies};
}

static void copy_publish(struct letter *letter, const struct amqp_message *message,
                         const struct amqp_route_target *target) {
    struct amqp_server *server = letter->letters->queue->server;
    const struct amqp_destination destination = amqp_destination_of(target->queue);
    if (amqp_message_would_cycle(message, destination.address.name)) return;
    if (letter->taken && copies_include(letter->taken->copies, destination.address.id)) return;
    if (letter->taken && !target_keeps_deny_rules(letter->letters, target->queue)) {
        letter->has_failed = true;
        return;
    }

    const struct amqp_message *delayed = NULL;
    if (target->delay_ms) {
        struct amqp_message draft = *message;
        draft.deliver_at_ms = message->published_ms + target->delay_ms;
        message = delayed = amqp_message_new(rt_loop_slabs(server->loop), &draft);
    }
    letter->answers_missing++;
    const struct amqp_completion completion = {on_copy_answered, letter, destination.address.id};
    amqp_link_publish_letter(server, &destination, message, letter_describe(letter), completion);
    amqp_message_drop(delayed);
}

static const struct amqp_message *letter_compose(const struct letter *letter) {
    const struct amqp_queue *queue = letter->letters->queue;
    const struct amqp_death death = {.reason =
                                         letter->taken ? letter->taken->reason : AMQP_DEATH_MAXLEN,
                                     .queue = queue->definition->address.name,
                                     .topic = queue->terms->pulsar_topic,
                                     .exchange = queue->terms->dead_letter_exchange,
                                     .routing_key = queue->terms->dead_letter_key,
                                     .has_routing_key = queue->terms->has_dead_letter_key,
                                     .now_ms = amqp_queue_wall_ms(queue)};
    return amqp_message_dead_letter(rt_loop_slabs(queue->server->loop),
                                    letter->taken ? letter->taken->message : letter->refused,
                                    &death);
}

// Publishes the copies, if there are any. Returns false if the letter has to wait for its body, a
// sync or its turn.
static bool letter_route(struct letter *letter) {
    struct amqp_dead_letters *letters = letter->letters;
    struct amqp_taken *taken = letter->taken;
    if (taken && amqp_taken_awaits_region(taken) && !taken->is_missing) {
        if (!taken->message) return false;
        copy_list_reserve(taken, 0);
        amqp_taken_drop_body(taken);
        letter->has_failed = true;
        return true;
    }
    if (!letters->queue->terms->has_dead_letter_exchange) return true;
    if (taken && !may_begin_dead_lettering(letters->queue)) return false;
    if (taken && !taken->message) return taken->is_missing;
    if (letters->syncing_number != letters->synced_number) return false;

    const struct amqp_message *message = letter_compose(letter);
    struct amqp_route route = amqp_route_dead_letter(letters->queue->hold.vhost, message,
                                                     letter_describe(letter).identity);
    if (route.due_ns)
        (void)amqp_queue_is_due_or_arm(letters->queue, route.due_ns);  // it is in the future
    if (route.due_ns || !target_origins_store(letters, &route)) {
        amqp_message_drop(message);
        return false;
    }
    letter->has_failed |= route.is_too_costly;  // It stays in its queue until the bindings change.
    bool is_final = letter->number <= letters->synced_number || (route.count && !route.needs_sync);
    if (is_final) {
        if (taken) copy_list_reserve(taken, route.count);
        letter->has_choice = route.has_choice;
        letter->needs_copy =
            taken && letters->queue->terms->is_at_least_once && !taken->copies->count;
        for (size_t i = 0; i < route.count; i++) copy_publish(letter, message, &route.targets[i]);
        if (taken) amqp_taken_drop_body(taken);
    } else {
        sync_request(letters);
    }
    amqp_message_drop(message);
    return is_final;
}

void amqp_dead_letters_send(struct amqp_queue *queue) {
    if (!queue->taken.dead && !queue->dead_letters) return;
    struct amqp_dead_letters *letters = letters_ensure(queue);
    if (!rt_list_is_empty(&letters->failed) && amqp_queue_is_due_or_arm(queue, letters->retry_ns)) {
        letters->retry_ns = amqp_queue_now_ns(queue) + rt_backoff_max_ns(RT_RETRY_NORMAL, 1);
        failed_letters_retry(letters, RETRY_PROBES);
    }
    while (may_begin_dead_lettering(queue) && window_has_capacity(letters) &&
           !rt_list_is_empty(&queue->taken.unsent)) {
        struct amqp_taken *taken =
            rt_container_of(queue->taken.unsent.next, struct amqp_taken, link);
        if (!taken->message && !amqp_queue_may_read(queue)) break;
        rt_list_remove(&taken->link);
        struct letter *letter = letter_new(letters, taken->traits.size);
        letter->taken = taken;
        letter->is_retry = taken->copies != NULL;
        letter->has_copy = taken->copies && taken->copies->count;
        amqp_taken_fetch(queue, taken);
    }
    rt_list_each_safe (node, &letters->unrouted) {
        struct letter *letter = rt_container_of(node, struct letter, link);
        if (!letter_route(letter)) break;
        rt_list_remove(node);
        if (!letter->answers_missing)
            letter_end(letter);
        else if (letter->taken)
            rt_list_push_back(&letters->sent, node);
    }
}

bool amqp_dead_letters_have_capacity(const struct amqp_queue *queue) {
    return rt_list_is_empty(&queue->taken.unsent) &&
           (!queue->dead_letters || window_has_capacity(queue->dead_letters));
}

void amqp_dead_letters_add_refused(struct amqp_queue *queue, const struct amqp_message *message,
                                   const struct amqp_publish_origin *origin,
                                   struct amqp_passing *passing) {
    struct amqp_dead_letters *letters = letters_ensure(queue);
    // Drops the publish if any Deny applies to the queue, since it cannot wait for a target with
    // the same Deny.
    if (letters->bytes >= REFUSED_BYTES_MAX || !target_keeps_deny_rules(letters, NULL) ||
        !rt_budget_admits(queue->tenant->budgets[AMQP_POOL_FLIGHT], message->body.size))
        return;
    struct letter *letter = letter_new(letters, amqp_message_footprint(message));
    letter->refused = amqp_message_compact(rt_loop_slabs(queue->server->loop), message);
    if (passing) {
        // The sender may retry. This identity lets targets that already have the letter detect the
        // repeat.
        letter->of_refused =
            (struct amqp_letter){rt_siphash(queue->id, origin->identity, RT_BYTES_LITERAL("")),
                                 origin->is_repeat || origin->is_copy};
        letter->passing = passing;
        passing->attempt = &letter->passing;
    } else {
        queue->totals.overflowed++;
    }
    amqp_dead_letters_send(queue);
}

void amqp_passing_abandon(struct amqp_passing *passing) {
    if (passing->attempt) *passing->attempt = NULL;
    passing->attempt = NULL;
}

bool amqp_dead_letters_have_reached(const struct amqp_queue *queue, uint64_t total) {
    return total <= queue->taken.ended_total;
}

bool amqp_dead_letters_are_under_way(const struct amqp_queue *queue) {
    return queue->dead_letters && !rt_list_is_empty(&queue->dead_letters->sent);
}

void amqp_dead_letters_stop(struct amqp_queue *queue) {
    struct amqp_dead_letters *letters = queue->dead_letters;
    if (!letters) return;
    amqp_vhost_sync_abandon(&letters->sync);
    sent_letters_hand_over(letters);
    rt_list_each_safe (node, &letters->unrouted)
        letter_end(rt_container_of(node, struct letter, link));
}

bool amqp_dead_letters_free(struct amqp_queue *queue) {
    if (queue->dead_letters && queue->dead_letters->count) return false;
    if (queue->dead_letters) broker_origins_wait_cancel(&queue->dead_letters->origins_wait);
    rt_free(queue->dead_letters);
    queue->dead_letters = NULL;
    return true;
}
