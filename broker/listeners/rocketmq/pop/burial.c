// Moves messages that have used up their retries to the dead letters of their group. Each is
// acknowledged only after its dead letter is stored.
#include "broker/forms/records.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/pop/popper.h"
#include "broker/listeners/rocketmq/read/reading.h"
#include "broker/listeners/rocketmq/write/delays.h"

// Unlike ../retries/letters.h this copies the stored form, so that a message of another protocol
// need not meet the limits of RocketMQ's producers.
enum { ADDED_PROPERTIES = 3 };

struct burial {
    struct rocketmq_popper *popper;
    const struct broker_borrowing *borrowing;
    const struct broker_loan *loan;
    struct rocketmq_lookup lookup;
    struct broker_entry_decoder *decoder;
    struct broker_message letter;
    struct rocketmq_append append;
    struct broker_retried_call call;
    const char *failure;  // of an earlier letter
};

const struct broker_message *rocketmq_loan_render(const struct rocketmq_popper *popper,
                                                  const struct broker_loan *loan,
                                                  struct broker_entry_decoder *decoder,
                                                  struct rt_buf *scratch,
                                                  struct proto_rocketmq_message *message) {
    rt_err err = broker_entry_decode(decoder, loan->entry, &(struct broker_message_id){0});
    const struct broker_message *stored = err ? NULL : broker_entry_next_message(decoder, &err);
    if (!stored) return NULL;
    rocketmq_message_render(popper->request->conn, popper->topic->given,
                            rocketmq_loan_queue(popper, loan), loan->offset, stored, scratch,
                            message);
    const int64_t retries = (int64_t)message->retries + loan->deliveries - 1;
    message->retries = retries < INT32_MAX ? (int32_t)retries : INT32_MAX;
    return stored;
}

// THE LETTER

// Whether the dead letter replaces this property. A dead letter made from another one keeps its
// origin, which decides who may read it.
static bool is_property_replaced(struct rt_bytes name, bool is_from_letters) {
    return rt_bytes_equal(name, RT_BYTES_LITERAL(ROCKETMQ_RETRIES_PROPERTY)) ||
           (!is_from_letters && (rt_bytes_equal(name, RT_BYTES_LITERAL("RETRY_TOPIC")) ||
                                 rt_bytes_equal(name, RT_BYTES_LITERAL("ORIGIN_MESSAGE_ID")))) ||
           rt_bytes_starts_with(name, RT_BYTES_LITERAL("queue.")) ||
           rt_bytes_starts_with(name, RT_BYTES_LITERAL("half."));
}

bool rocketmq_loan_lacks_body(const struct broker_message *stored) {
    return !stored->payload.size && stored->properties_count &&
           rt_bytes_equal(stored->properties->key, RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER));
}

static void dead_letter_build(struct burial *self, const struct broker_message *stored,
                              const struct proto_rocketmq_message *message) {
    struct rt_arena *arena = &self->popper->request->arena;
    const bool is_from_letters = rocketmq_group_of_topic(message->topic).size;
    struct proto_pulsar_property *properties =
        rt_arena_zero(arena, stored->properties_count + ADDED_PROPERTIES, sizeof(*properties));
    char id[PROTO_ROCKETMQ_ID_DIGITS];
    self->letter = (struct broker_message){.payload = stored->payload,
                                           .key = stored->key,
                                           .properties = properties,
                                           .event_time_ms = message->born_ms,
                                           .has_key = stored->has_key,
                                           .key_is_base64 = stored->key_is_base64,
                                           .is_null = stored->is_null};
    proto_rocketmq_id_encode(message->store_host, message->locator, id);
    rocketmq_message_add_property(
        &self->letter, ROCKETMQ_RETRIES_PROPERTY,
        rt_bytes_of(rt_arena_print(arena, "%lld", message->retries + 1LL)));
    if (!is_from_letters) {
        rocketmq_message_add_property(&self->letter, "RETRY_TOPIC", message->topic);
        rocketmq_message_add_property(&self->letter, "ORIGIN_MESSAGE_ID",
                                      rt_arena_copy(arena, RT_BYTES(id, sizeof(id))));
    }
    for (size_t i = 0; i < stored->properties_count; i++) {
        if (!is_property_replaced(stored->properties[i].key, is_from_letters))
            properties[self->letter.properties_count++] = stored->properties[i];
    }
}

// THE STEPS, from the last to the first

static void dead_lettering_fail(struct burial *self, const char *why) {
    broker_entry_decoder_free(self->decoder);
    rocketmq_refuse(self->popper->request, PROTO_ROCKETMQ_UNAVAILABLE,
                    "A message cannot be moved to the dead letters, and stays in its queue: %s",
                    why);
}

static void dead_letter_store(struct burial *self);

static void dead_letter_next(struct burial *self) {
    if (++self->loan < self->borrowing->loans + self->borrowing->loan_count)
        return dead_letter_store(self);
    if (self->failure) return dead_lettering_fail(self, self->failure);
    broker_entry_decoder_free(self->decoder);
    self->popper->next(self->popper);
}

static void on_original_acknowledged(struct broker_retried_call *call,
                                     const struct broker_refusal *refusal, struct rt_bytes answer) {
    (void)answer;
    struct burial *self = rt_container_of(call, struct burial, call);
    if (refusal && refusal->reason != BROKER_REASON_NO_CONSUMER)
        return dead_lettering_fail(self, refusal->why);
    dead_letter_next(self);
}

static void on_dead_letter_stored(struct rocketmq_append *append,
                                  const struct broker_refusal *refusal, int64_t offset) {
    (void)offset;
    struct burial *self = rt_container_of(append, struct burial, append);
    if (refusal && broker_reason_is_temporary(refusal->reason))
        return dead_lettering_fail(self, refusal->why);
    if (refusal) {  // perhaps of this message alone, which must not hold up the others
        self->failure = rt_arena_text(&self->popper->request->arena, rt_bytes_of(refusal->why));
        return dead_letter_next(self);
    }
    self->call = (struct broker_retried_call){.done = on_original_acknowledged};
    rocketmq_popper_ack_or_hide(self->popper, rocketmq_loan_queue(self->popper, self->loan),
                                self->loan->offset, self->borrowing->order.holder, -1, &self->call);
}

static void dead_letter_store(struct burial *self) {
    struct rocketmq_request *request = self->popper->request;
    struct proto_rocketmq_message message;
    struct rt_buf scratch = {0};
    if (request->server->is_stopping) return dead_lettering_fail(self, "The broker is stopping");
    const struct broker_message *stored =
        rocketmq_loan_render(self->popper, self->loan, self->decoder, &scratch, &message);
    if (stored) dead_letter_build(self, stored, &message);
    rt_buf_fini(&scratch);
    if (!stored) return dead_lettering_fail(self, "It cannot be read");
    if (rocketmq_loan_lacks_body(stored)) {
        self->failure = "It is too large";
        return dead_letter_next(self);
    }
    self->append = (struct rocketmq_append){.done = on_dead_letter_stored};
    rocketmq_queue_append(request, &self->lookup.topic, 0, &self->letter, 1, 0, &self->append);
}

static void on_dead_letter_topic_found(struct rocketmq_lookup *lookup) {
    struct burial *self = rt_container_of(lookup, struct burial, lookup);
    if (lookup->topic.presence != ROCKETMQ_TOPIC_EXISTS)
        return dead_lettering_fail(self, lookup->topic.why);
    if (!(lookup->topic.permissions & ROCKETMQ_MAY_WRITE))
        return dead_lettering_fail(self, "Their topic is closed for writing");
    dead_letter_store(self);
}

void rocketmq_dead_letters_start(struct rocketmq_popper *popper,
                                 const struct broker_borrowing *borrowing) {
    struct rocketmq_request *request = popper->request;
    struct burial *self = rt_arena_alloc(&request->arena, sizeof(*self));
    const struct rt_bytes topic =
        rocketmq_prefixed_name(ROCKETMQ_LETTERS_PREFIX, popper->group, &request->arena);
    *self = (struct burial){
        .popper = popper,
        .borrowing = borrowing,
        .loan = borrowing->loans,
        .lookup = rocketmq_lookup_of(request, topic, on_dead_letter_topic_found),
        .decoder = broker_entry_decoder_new(rt_loop_slabs(request->server->loop), 0)};
    self->lookup.creates = 1;
    rocketmq_lookup_start(request->server, &self->lookup);
}
