#include "tests/sim/system/amqp/probes.h"

#include "broker/listeners/amqp/core/deaths.h"
#include "broker/service/backlogs/spill.h"
#include "proto/amqp/methods.h"
#include "tests/sim/system/amqp/rules.h"

WRAPPED(amqp_message_from_publish);
WRAPPED(amqp_message_new);
WRAPPED(amqp_message_compact);
WRAPPED(amqp_message_read);
WRAPPED(amqp_message_hold);
WRAPPED(amqp_message_drop);
WRAPPED(amqp_message_would_cycle);
WRAPPED(broker_spill_read);
WRAPPED(proto_amqp_method_decode);

void wrap_broker_spill_read(struct broker_spill *spill, const struct broker_spill_page *page) {
    amqp_reach(AMQP_REACHED_PAGE);
    real_broker_spill_read(spill, page);
}

// REFERENCES

static int64_t references;

int64_t probes_count_references(void) {
    return references;
}

// Some linkers also wrap the calls within message.c, which must not count.
static const struct amqp_message *counted(int64_t before, const struct amqp_message *message) {
    references = before + (message != NULL);
    return message;
}

const struct amqp_message *wrap_amqp_message_from_publish(
    struct rt_slab_pool *pool, const struct amqp_publication *publication,
    struct proto_amqp_error *error) {
    const int64_t before = references;
    return counted(before, real_amqp_message_from_publish(pool, publication, error));
}

const struct amqp_message *wrap_amqp_message_new(struct rt_slab_pool *pool,
                                                 const struct amqp_message *draft) {
    const int64_t before = references;
    return counted(before, real_amqp_message_new(pool, draft));
}

const struct amqp_message *wrap_amqp_message_compact(struct rt_slab_pool *pool,
                                                     const struct amqp_message *message) {
    const int64_t before = references;
    return counted(before, real_amqp_message_compact(pool, message));
}

const struct amqp_message *wrap_amqp_message_read(struct rt_slab_pool *pool, struct rt_reader *r,
                                                  struct rt_slab *slab) {
    const int64_t before = references;
    return counted(before, real_amqp_message_read(pool, r, slab));
}

const struct amqp_message *wrap_amqp_message_hold(const struct amqp_message *message) {
    const int64_t before = references;
    return counted(before, real_amqp_message_hold(message));
}

void wrap_amqp_message_drop(const struct amqp_message *message) {
    if (!message || (run.planted_bugs & AMQP_BUG_LEAK && message->deaths.size)) return;
    references--;
    real_amqp_message_drop(message);
}

// BUGS

bool wrap_amqp_message_would_cycle(const struct amqp_message *letter, struct rt_bytes queue) {
    return run.planted_bugs & AMQP_BUG_ALL_CYCLES || real_amqp_message_would_cycle(letter, queue);
}

rt_err wrap_proto_amqp_method_decode(struct rt_bytes payload, struct proto_amqp_method *method) {
    const rt_err err = real_proto_amqp_method_decode(payload, method);
    if (run.planted_bugs & AMQP_BUG_NO_MARKS) method->redelivered = false;
    if (run.planted_bugs & AMQP_BUG_WIDE_PREFETCH) method->prefetch_count++;
    if (run.planted_bugs & AMQP_BUG_SINGLE_ACKS) method->multiple = false;
    return err;
}
