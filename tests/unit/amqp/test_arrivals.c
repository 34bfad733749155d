// The records of two vhosts as definitions that travel between them, in any order.
#include <criterion/criterion.h>

#include "broker/listeners/amqp/topology/arrivals.h"
#include "broker/listeners/amqp/topology/plan.h"
#include "proto/amqp/tables.h"

#define B RT_BYTES_LITERAL

enum { X = 0x1000, Y = 0x2000, Z = 0x3000, E = 0x4000, F = 0x5000, FRESH = 0x6000 };
#define QUEUE_X "queue/0000000000001000/q"
#define QUEUE_Y "queue/0000000000002000/q"
#define QUEUE_Z "queue/0000000000003000/q"
#define EXCHANGE_E "exchange/0000000000004000/e"
#define E_TO_X "binding/0000000000004000/0000000000001000/a%2Fb/"

static struct amqp_model east, west;
static char offered[64];

static void set_up(void) {
    amqp_model_init(&east, B("t/n"), "v", 1);
    amqp_model_init(&west, B("t/n"), "v", 2);
}

static void tear_down(void) {
    amqp_model_fini(&east);
    amqp_model_fini(&west);
}

TestSuite(amqp_arrivals, .init = set_up, .fini = tear_down);

static void change(struct amqp_model *model, struct amqp_change_request request, uint64_t id) {
    struct amqp_intent intent = {request, request.copied_id ? request.copied_id : id,
                                 .broker = B("here")};
    struct amqp_stripped_names names;
    struct proto_amqp_error error;
    struct amqp_plan plan = {0};
    if (!amqp_request_prepare(&intent.request, &names, "v", &error))
        amqp_plan_build(&plan, model, &intent, &error);
    cr_assert(!error.code, "%s", error.text);
    for (size_t i = 0; i < plan.count; i++) {
        const struct broker_folder_edit *edit = &plan.edits[i];
        const struct broker_folder_record record = {edit->key, edit->data,
                                                    .exists = edit->verb != BROKER_FOLDER_DELETE};
        if (rt_bytes_starts_with(edit->key, B(AMQP_RECORD_PREFIX)))
            cr_assert_eq(amqp_model_apply(model, &record), RT_OK);
    }
    amqp_plan_fini(&plan);
}

static void queue_declare(struct amqp_model *model, uint64_t id) {
    change(model, (struct amqp_change_request){AMQP_DECLARE_QUEUE, B("q"), .is_durable = true}, id);
}

static void queue_delete(struct amqp_model *model, uint64_t id) {
    change(model, (struct amqp_change_request){AMQP_DELETE_QUEUE, B("q"), .queue_id = id}, 0);
}

static void exchange_declare(struct amqp_model *model, uint64_t id, bool is_auto_delete) {
    change(model,
           (struct amqp_change_request){AMQP_DECLARE_EXCHANGE, B("e"), B("topic"),
                                        .is_auto_delete = is_auto_delete},
           id);
}

static void queue_bind(struct amqp_model *model, struct rt_bytes queue, struct rt_bytes arguments) {
    change(model,
           (struct amqp_change_request){AMQP_BIND, queue, .source = B("e"), .key = B("a/b"),
                                        .arguments = arguments},
           0);
}

static json_t *value_of(const struct amqp_model *model, const char *key) {
    const struct amqp_definition found = amqp_definition_find(model, key);
    return found.item ? amqp_definition_value(&found.record) : NULL;
}

// Takes the value.
static enum amqp_arrival_step arrive(struct amqp_model *model, const char *key, json_t *value) {
    struct amqp_arrival arrival = {.key = key, .value = value, .unused_id = FRESH};
    enum amqp_arrival_step step;
    for (unsigned i = 0; (step = amqp_arrival_decide(&arrival, model)) == AMQP_ARRIVAL_CHANGES;
         i++) {
        cr_assert_lt(i, 2, "%s does not take effect", key);
        change(model, arrival.request, 0);
    }
    if (step == AMQP_ARRIVAL_OFFERS) snprintf(offered, sizeof(offered), "%s", arrival.offer.data);
    amqp_arrival_fini(&arrival);
    json_decref(value);
    return step;
}

static enum amqp_arrival_step travel(const struct amqp_model *from, const char *key) {
    return arrive(from == &east ? &west : &east, key, value_of(from, key));
}

static uint64_t queue_id(const struct amqp_model *model) {
    const struct amqp_queue_item *queue = amqp_model_queue(model, B("q"));
    return queue ? queue->end->id : 0;
}

static void key_add(void *keys, const char *key) {
    json_object_set_new(keys, key, json_true());
}

static json_t *keys_of(const struct amqp_model *model) {
    json_t *keys = json_object();
    for (const struct amqp_item *item = model->items; item; item = item->hh.next)
        amqp_definition_keys_visit(item, false, key_add, keys);
    return keys;
}

static void twins_merge(void) {
    queue_declare(&east, X);
    queue_declare(&west, Y);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_OFFERS);
    cr_assert_str_eq(offered, "twin/0000000000002000/0000000000001000");
    cr_assert_eq(arrive(&east, offered, json_object()), AMQP_ARRIVAL_DONE);
    cr_assert_eq(arrive(&west, "twin/0000000000001000/0000000000002000", json_object()),
                 AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&west, QUEUE_Y), AMQP_ARRIVAL_DONE);
}

Test(amqp_arrivals, a_value_keeps_its_bytes_and_has_to_fit_its_key) {
    queue_declare(&east, X);
    json_t *value = value_of(&east, QUEUE_X);
    const char *text = json_string_value(json_object_get(value, "record"));
    cr_assert_str_eq(text, "AXEBAXEAAAAAAAAAAAAAEAAAAAAAAAAAAAAAAAAAAAAA");
    for (size_t size = 0; size < strlen(text); size++)
        cr_assert_eq(arrive(&west, QUEUE_X, json_pack("{s:s%}", "record", text, size)),
                     AMQP_ARRIVAL_IS_INVALID);
    cr_assert_eq(arrive(&west, QUEUE_Y, json_incref(value)), AMQP_ARRIVAL_IS_INVALID);
    cr_assert_eq(arrive(&west, QUEUE_X, value), AMQP_ARRIVAL_DONE);
    cr_assert_eq(queue_id(&west), X);
}

Test(amqp_arrivals, everything_but_queues_in_memory_arrives_in_any_order) {
    static char long_text[1000];
    struct rt_buf large = {0}, policy = {0};
    proto_amqp_put_string(&large, "k", RT_BYTES(long_text, sizeof(long_text)));
    proto_amqp_put_integer(&policy, "max-length", 5);
    queue_declare(&east, X);
    exchange_declare(&east, E, false);
    queue_bind(&east, B("q"), B(""));
    queue_bind(&east, B("q"), B("\1kb\1"));
    queue_bind(&east, B("q"), rt_buf_bytes(&large));
    change(&east, (struct amqp_change_request){AMQP_DECLARE_QUEUE, B("m"), .is_auto_delete = true},
           Y);
    queue_bind(&east, B("m"), B(""));
    change(&east,
           (struct amqp_change_request){AMQP_PUT_POLICY, B("p"), .pattern = B("."),
                                        .apply_to = B("all"), .arguments = rt_buf_bytes(&policy)},
           0);
    change(&east, (struct amqp_change_request){AMQP_PUT_VHOST, .type = B("quorum")}, 0);
    json_t *keys = keys_of(&east), *ignored;
    const char *key;
    cr_assert_eq(json_object_size(keys), 7);
    cr_assert_eq(travel(&east, E_TO_X), AMQP_ARRIVAL_WAITS);
    cr_assert_eq(travel(&east, "vhost/queues"), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&east, EXCHANGE_E), AMQP_ARRIVAL_DONE);
    json_object_foreach(keys, key, ignored)
        cr_assert_eq(travel(&east, key), AMQP_ARRIVAL_DONE, "%s", key);
    json_t *arrived = keys_of(&west);
    cr_assert(json_equal(keys, arrived));
    cr_assert_eq(amqp_model_queue(&west, B("q"))->queue.terms.length_max, 5);
    cr_assert_not(amqp_model_queue(&west, B("q"))->queue.terms.is_quorum);
    json_object_foreach(keys, key, ignored)
        cr_assert_eq(arrive(&west, key, NULL), AMQP_ARRIVAL_DONE, "%s", key);
    json_decref(arrived);
    arrived = keys_of(&west);
    json_object_foreach(arrived, key, ignored)
        cr_assert_null(amqp_definition_find(&west, key).item, "%s", key);
    json_decref(arrived);
    json_decref(keys);
    rt_buf_fini(&large);
    rt_buf_fini(&policy);
}

Test(amqp_arrivals, twins_keep_their_ids_share_bindings_and_end_together) {
    twins_merge();
    cr_assert(queue_id(&east) == X && queue_id(&west) == Y);
    cr_assert_null(amqp_binding_next_to_queue(&amqp_model_queue(&west, B("q"))->queue, NULL));
    exchange_declare(&east, E, false);
    queue_bind(&east, B("q"), B(""));
    cr_assert_eq(travel(&east, EXCHANGE_E), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&east, E_TO_X), AMQP_ARRIVAL_DONE);
    cr_assert(amqp_binding_next_to_queue(&amqp_model_queue(&west, B("q"))->queue, NULL));
    queue_delete(&east, X);
    cr_assert_eq(travel(&east, QUEUE_Y), AMQP_ARRIVAL_WAITS);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    cr_assert_eq(queue_id(&west), Y);
    cr_assert_eq(travel(&east, QUEUE_Y), AMQP_ARRIVAL_DONE);
    cr_assert_eq(queue_id(&west), 0);
}

Test(amqp_arrivals, a_deletion_spares_a_twin_that_its_cluster_has_not_known) {
    queue_declare(&east, X);
    queue_declare(&west, Y);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_OFFERS);
    queue_delete(&east, X);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&west, QUEUE_Y), AMQP_ARRIVAL_DONE);
    cr_assert(queue_id(&east) == Y && queue_id(&west) == Y);
}

Test(amqp_arrivals, a_successor_that_overtakes_the_tombstone_is_no_twin) {
    queue_declare(&east, X);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    queue_delete(&east, X);
    queue_declare(&east, Z);
    cr_assert_eq(travel(&east, QUEUE_Z), AMQP_ARRIVAL_OFFERS);
    cr_assert_not(amqp_queue_has_id(&amqp_model_queue(&west, B("q"))->queue, Z));
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_DONE);
    cr_assert_eq(travel(&east, QUEUE_Z), AMQP_ARRIVAL_DONE);
    cr_assert_eq(queue_id(&west), Z);
}

Test(amqp_arrivals, other_properties_or_a_queue_in_memory_are_a_conflict) {
    queue_declare(&east, X);
    change(&west,
           (struct amqp_change_request){AMQP_DECLARE_QUEUE, B("q"), .is_durable = true,
                                        .arguments = B("\1kb\1")},
           Y);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_CONFLICTS);
    queue_delete(&west, Y);
    change(&west, (struct amqp_change_request){AMQP_DECLARE_QUEUE, B("q"), .is_auto_delete = true},
           Z);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_CONFLICTS);
    cr_assert_eq(queue_id(&west), Z);
}

Test(amqp_arrivals, queues_that_drop_at_a_limit_are_not_merged) {
    const struct amqp_change_request limited = {AMQP_DECLARE_QUEUE, B("q"), .is_durable = true,
                                                .arguments = B("\14x-max-lengthb\4")};
    change(&east, limited, X);
    change(&west, limited, Y);
    cr_assert_eq(travel(&east, QUEUE_X), AMQP_ARRIVAL_CONFLICTS);
    queue_delete(&west, Y);
    cr_assert_eq(queue_id(&east), X);
}

Test(amqp_arrivals, an_auto_delete_exchange_that_is_in_use_here_travels_again) {
    exchange_declare(&east, E, true);
    change(&east, (struct amqp_change_request){AMQP_DECLARE_QUEUE, B("m"), .is_auto_delete = true},
           F);
    queue_bind(&east, B("m"), B(""));
    cr_assert_eq(arrive(&east, EXCHANGE_E, NULL), AMQP_ARRIVAL_WAITS);
    cr_assert_eq(amqp_model_exchange(&east, B("e"))->active_count, 1);
    cr_assert_eq(travel(&east, "exchange/0000000000006000/e"), AMQP_ARRIVAL_DONE);
    cr_assert(amqp_model_exchange(&west, B("e")));
}
