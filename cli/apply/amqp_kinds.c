// AMQP definitions, with the members of RabbitMQ's definition files. All changes of a namespace go
// into one import, which orders them safely. Non-durable objects are left to their clients.
#include <string.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/definitions.h"
#include "cli/apply/apply.h"
#include "cli/users/users.h"

static const char *const ends[] = {"queue", "exchange", NULL};
static const struct broker_value_shape end_shape = {BROKER_VALUE_TEXT, .choices = ends};

static const struct broker_value_member exchange_members[] = {
    {"type", &broker_value_text, "\"direct\""},
    {"auto_delete", &broker_value_bool, "false"},
    {"internal", &broker_value_bool, "false"},
    {"arguments", &broker_value_any, "{}"},
    {0}};
static const struct broker_value_member queue_members[] = {
    {"auto_delete", &broker_value_bool, "false"}, {"arguments", &broker_value_any, "{}"}, {0}};
static const struct broker_value_member binding_members[] = {
    {"source", &broker_value_text, NULL},          {"destination", &broker_value_text, NULL},
    {"destination_type", &end_shape, "\"queue\""}, {"routing_key", &broker_value_text, "\"\""},
    {"arguments", &broker_value_any, "{}"},        {0}};
static const struct broker_value_member policy_members[] = {
    {"pattern", &broker_value_text, NULL},
    {"apply-to", &broker_value_text, "\"all\""},
    {"priority", &broker_value_int, "0"},
    {"definition", &broker_value_any, NULL},
    {0}};
static const struct broker_value_shape exchange_shape = {BROKER_VALUE_OBJECT,
                                                         .members = exchange_members},
                                       queue_shape = {BROKER_VALUE_OBJECT,
                                                      .members = queue_members},
                                       binding_shape = {BROKER_VALUE_OBJECT,
                                                        .members = binding_members},
                                       policy_shape = {BROKER_VALUE_OBJECT,
                                                       .members = policy_members};

// The sections of RabbitMQ's file. Exchanges and queues come before the bindings between them.
static const struct section {
    const struct apply_kind *kind;
    const char *name;
    const char *route;  // that removes one, up to its name
    enum apply_stage removal;
} sections[] = {
    {&apply_exchange, "exchanges", "exchange?name=", APPLY_AMQP_REMOVALS},
    {&apply_queue, "queues", "queue?name=", APPLY_QUEUE_REMOVALS},
    {&apply_binding, "bindings", "binding?source=", APPLY_UNBINDING},
    {&apply_amqp_policy, "policies", "policy?name=", APPLY_AMQP_REMOVALS},
    {&apply_operator_policy, "parameters", "policy?operator=true&name=", APPLY_AMQP_REMOVALS},
};
enum { SECTION_COUNT = sizeof(sections) / sizeof(sections[0]) };

static const struct section *section_of(const struct apply_item *item) {
    const struct section *section = sections;
    while (section->kind != item->kind) section++;
    return section;
}

const char *apply_amqp_path(struct apply *run, const struct apply_item *space, const char *last) {
    return rt_arena_print(&run->arena, "/admin/v3/amqp/%s/%s", space->name, last);
}

bool apply_has_amqp(struct apply *run, const struct apply_item *space) {
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        if (apply_has_section(run, sections[i].kind, space)) return true;
    }
    return false;
}

// VALUES

// Drops x-queue-type "classic" for the comparison. The import always names the type, regardless of
// the vhost's default.
static void queue_normalize(struct apply *run, struct apply_item *item) {
    json_t *arguments = json_object_get(item->value, "arguments");
    (void)run;
    if (strcmp(rt_json_text_of(arguments, "x-queue-type"), "classic") == 0)
        json_object_del(arguments, "x-queue-type");
}

static void binding_normalize(struct apply *run, struct apply_item *item) {
    item->name =
        apply_value_text(run, apply_json_keep(run, apply_item_without_defaults(run, item)));
}

static bool is_reserved(const char *name) {
    return strncmp(name, AMQP_RESERVED_PREFIX, strlen(AMQP_RESERVED_PREFIX)) == 0;
}

// Whether both ends of the binding are built in, or durable and not removed by this run.
static bool binding_ends_exist(struct apply *run, const struct apply_item *space,
                               const json_t *binding, bool counts_file) {
    const bool is_to_queue = strcmp(rt_json_text_of(binding, "destination_type"), "queue") == 0;
    for (size_t i = 0; i < 2; i++) {
        const struct apply_kind *kind = i && is_to_queue ? &apply_queue : &apply_exchange;
        const char *name = rt_json_text_of(binding, i ? "destination" : "source");
        const struct apply_item *end = apply_item_find(run, &run->cluster, kind, space, name);
        if (!(kind == &apply_exchange && is_reserved(name)) &&
            (!end || end->is_hidden || end->is_removed) &&
            !(counts_file && apply_item_find(run, &run->file, kind, space, name)))
            return false;
    }
    return true;
}

void apply_amqp_parse(struct apply *run, const struct apply_item *space,
                      const json_t *definitions) {
    for (const struct section *section = sections; section < sections + SECTION_COUNT; section++) {
        const json_t *all = json_object_get(definitions, section->name);
        for (size_t i = 0; i < json_array_size(all); i++) {
            const json_t *value = json_array_get(all, i);
            const char *name = rt_json_text_of(value, "name");
            json_t *durable = json_object_get(value, "durable");
            if (section->kind == &apply_binding && !binding_ends_exist(run, space, value, false))
                continue;
            if (section->kind == &apply_operator_policy) value = json_object_get(value, "value");
            struct apply_item *item =
                apply_cluster_item_add(run, section->kind, space, name, value);
            item->is_hidden = json_is_false(durable) || (durable && is_reserved(name));
            if (item->is_hidden) json_object_set(item->value, "durable", durable);
        }
    }
}

// Appends the item to a file of RabbitMQ's.
static void definition_append(json_t *file, const struct apply_item *item) {
    const char *section = section_of(item)->name;
    json_t *object = json_deep_copy(item->value);
    if (item->kind == &apply_operator_policy)
        object = json_pack("{s:s, s:o}", "component", "operator_policy", "value", object);
    if (item->kind == &apply_exchange || item->kind == &apply_queue)
        json_object_set_new(object, "durable", json_true());
    if (item->kind == &apply_queue) amqp_queue_type_add(object, "classic");
    if (item->kind != &apply_binding) json_object_set_new(object, "name", json_string(item->name));
    if (!json_object_get(file, section)) json_object_set_new(file, section, json_array());
    json_array_append_new(json_object_get(file, section), object);
}

// CHECKS AND REQUESTS

// Checks the item with the import's own reader. Anything that the import would skip with a note is
// an error, too.
static rt_err definition_read(struct apply *run, const struct apply_item *item,
                              struct rt_why *why) {
    static const struct amqp_settings settings = {0};
    struct rt_arena arena = {0};
    struct amqp_definitions read = {
        .settings = &settings, .arena = &arena, .only_space = item->parent->name};
    json_t *file = apply_json_keep(run, json_object());
    definition_append(file, item);
    rt_err err = amqp_definitions_read(&read, rt_bytes_of(apply_value_text(run, file)), why);
    const json_t *remarks = json_array_size(read.faults) ? read.faults : read.notes;
    const char *remark = json_string_value(json_array_get(remarks, 0));
    const char *cause = remark ? strstr(remark, "': ") : NULL;
    if (!err && remark) err = rt_why_set(why, RT_EINVAL, "%s", cause ? cause + 3 : remark);
    if (!err && read.count && read.items[read.count - 1].is_left_out)
        err = rt_why_set(why, RT_EINVAL, "it is built in");
    json_decref(read.owner);
    rt_arena_fini(&arena);
    return err;
}

static rt_err definition_check(struct apply *run, const struct apply_item *item,
                               struct rt_why *why) {
    if (item->twin && (item->kind == &apply_exchange || item->kind == &apply_queue))
        return rt_why_set(why, RT_EINVAL, "it exists as %s, and AMQP cannot change that",
                          apply_value_text(run, item->twin->value));
    const rt_err err = definition_read(run, item, why);
    if (err || item->kind != &apply_binding ||
        binding_ends_exist(run, item->parent, item->value, true))
        return err;
    return rt_why_set(why, RT_EINVAL, "its source or destination is missing, or would be pruned");
}

bool apply_binding_loses_end(struct apply *run, const struct apply_item *item) {
    return item->kind == &apply_binding &&
           !binding_ends_exist(run, item->parent, item->value, true);
}

static void definition_set(struct apply *run, const struct apply_item *item) {
    struct apply_requests *stage = &run->stages[APPLY_AMQP];
    const char *path = apply_amqp_path(run, item->parent, "definitions");
    const struct apply_request *request = apply_request_find(run, stage, "POST", path);
    if (!request)
        request = apply_request_add(run, stage, item->parent, "POST", path, json_object());
    definition_append(request->body, item);
}

static const char *member_encode(struct apply *run, const struct apply_item *item,
                                 const char *member) {
    return users_encode(&run->arena, rt_json_text_of(item->value, member));
}

static void definition_remove(struct apply *run, const struct apply_item *item) {
    const struct section *section = section_of(item);
    const char *rest = users_encode(&run->arena, item->name);
    json_t *body = NULL;
    if (item->kind == &apply_queue && !run->flags.deletes_messages)
        rest = rt_arena_print(&run->arena, "%s&if-empty=true&if-unused=true", rest);
    if (item->kind == &apply_binding) {
        rest = rt_arena_print(&run->arena, "%s&%s=%s", member_encode(run, item, "source"),
                              member_encode(run, item, "destination_type"),
                              member_encode(run, item, "destination"));
        body = json_incref(item->value);  // for its key and arguments
    }
    const char *last = rt_arena_print(&run->arena, "%s%s", section->route, rest);
    apply_request_add(run, &run->stages[section->removal], item, "DELETE",
                      apply_amqp_path(run, item->parent, last), body);
}

#define REQUESTS .check = definition_check, .set = definition_set, .remove = definition_remove
const struct apply_kind apply_exchange = {"exchange",      "exchanges",           &apply_space,
                                          &exchange_shape, .keeps_members = true, REQUESTS};
const struct apply_kind apply_queue = {"queue",
                                       "queues",
                                       &apply_space,
                                       &queue_shape,
                                       .keeps_members = true,
                                       .holds_data = true,
                                       .normalize = queue_normalize,
                                       REQUESTS};
const struct apply_kind apply_binding = {"binding",       "bindings",
                                         &apply_space,    &binding_shape,
                                         .is_list = true, .normalize = binding_normalize,
                                         REQUESTS};
const struct apply_kind apply_amqp_policy = {"AMQP policy", "amqpPolicies", &apply_space,
                                             &policy_shape, REQUESTS};
const struct apply_kind apply_operator_policy = {"operator policy", "amqpOperatorPolicies",
                                                 &apply_space, &policy_shape, REQUESTS};
