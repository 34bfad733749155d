#include "broker/listeners/amqp/management/definitions.h"

#include <stdlib.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/users.h"
#include "runtime/text/comma_list.h"

enum { OBJECTS_MAX = 250000, VHOSTS_MAX = 10000 };

static void item_message_add(json_t *list, const struct amqp_definition *item, const char *reason) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s[%zu] '%.*s': %s", item->section, item->position,
                 AMQP_TEXT(item->request.name), reason);
    json_array_append_new(list, rt_json_text(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
}

void amqp_definition_leave_out(struct amqp_definition *item, json_t *list, const char *reason) {
    item_message_add(list, item, reason);
    item->is_left_out = true;
}

// VHOSTS

static size_t namespace_index(struct amqp_definitions *file, struct amqp_members *members,
                              const char *member) {
    struct rt_bytes vhost = amqp_members_short(members, member, "");
    if (file->only_space) {
        if (!file->first_vhost.size) file->first_vhost = vhost;
        if (vhost.size && !rt_bytes_equal(vhost, file->first_vhost))
            amqp_members_fail(members, member,
                              "is the file's second vhost; import it without naming a vhost");
        return 0;
    }
    struct rt_buf space = {0};
    json_t *index = NULL;
    if (!vhost.size) {
        amqp_members_fail(members, member,
                          "is missing; name the vhost or namespace to import into");
    } else if (!amqp_vhost_namespace(file->settings, vhost, &space)) {
        amqp_members_fail(members, member, "is too long");
    } else {
        index = json_object_getn(file->space_indexes, (const char *)space.data, space.size);
        if (!index) {
            index = json_integer((json_int_t)json_array_size(file->spaces));
            json_object_setn_new_nocheck(file->space_indexes, (const char *)space.data, space.size,
                                         index);
            json_array_append_new(file->spaces, rt_json_text(rt_buf_bytes(&space)));
            json_array_append_new(file->vhosts, json_stringn((const char *)vhost.data, vhost.size));
        }
        if (!json_equal(json_array_get(file->vhosts, (size_t)json_integer_value(index)),
                        json_object_get(members->object, member)))
            amqp_members_fail(members, member,
                              "would share its namespace with another vhost of the file; rename "
                              "it, or set geminga.amqpVhosts");
    }
    rt_buf_fini(&space);
    return (size_t)json_integer_value(index);
}

static const char *default_queue_type_key(struct amqp_definitions *file, size_t space) {
    return rt_arena_print(file->arena, "%zud", space);
}

// An import into one vhost ignores the vhost defaults in a file that has several vhosts.
static void vhost_read(struct amqp_definitions *file, struct amqp_definition *item,
                       json_t *object) {
    struct amqp_members members = {.object = object, .arena = file->arena};
    item->request = amqp_object_read(&members, AMQP_PUT_VHOST);
    item->request.name = amqp_members_short(&members, "name", file->only_space);
    if (!file->only_space) item->space = namespace_index(file, &members, "name");
    if (members.fault) return amqp_definition_leave_out(item, file->faults, members.fault);
    const bool is_one_of_several = file->only_space && file->has_several_vhosts;
    if (!item->request.type.size) {
        item->is_left_out = is_one_of_several || !item->request.arguments.size;
        return;
    }
    if (is_one_of_several)
        return amqp_definition_leave_out(item, file->notes,
                                         "its default queue type is not imported");
    json_object_set_new(file->declared, default_queue_type_key(file, item->space),
                        rt_json_text(item->request.type));
}

// OBJECTS

// Returns false after a fault.
static bool item_read(struct amqp_definitions *file, struct amqp_definition *item,
                      const json_t *object, enum amqp_action action) {
    struct amqp_members members = {.object = object, .arena = file->arena};
    item->request = amqp_object_read(&members, action);
    item->space = namespace_index(file, &members, "vhost");
    if (members.fault) amqp_definition_leave_out(item, file->faults, members.fault);
    return !members.fault;
}

static bool item_check(struct amqp_definitions *file, struct amqp_definition *item,
                       const json_t *object) {
    const char *space = json_string_value(json_array_get(file->spaces, item->space));
    const char *vhost = json_string_value(json_object_get(object, "vhost"));
    struct proto_amqp_error error;
    if (!amqp_change_check(&item->request, rt_bytes_of(space), vhost ? vhost : space, &error))
        return true;
    amqp_definition_leave_out(item, file->faults, amqp_error_explanation(&error));
    return false;
}

static const char *declaration_key(struct amqp_definitions *file, size_t space, bool is_exchange,
                                   struct rt_bytes name) {
    return rt_arena_print(file->arena, "%zu%c%.*s", space, is_exchange ? 'e' : 'q',
                          AMQP_TEXT(name));
}

static void declaration_check(struct amqp_definitions *file, struct amqp_definition *item,
                              json_t *object) {
    const char *key = declaration_key(
        file, item->space, item->request.action == AMQP_DECLARE_EXCHANGE, item->request.name);
    const json_t *former = json_array_get(json_object_get(file->declared, key), 0);
    if (former && !json_equal(former, object))
        return amqp_definition_leave_out(item, file->faults,
                                         "the file declares it twice, with different values");
    if (item_check(file, item, object))
        json_object_set_new(file->declared, key,
                            json_pack("[O, I]", object, (json_int_t)(item - file->items)));
}

static const struct amqp_change_request *declaration_find(struct amqp_definitions *file,
                                                          size_t space, bool is_exchange,
                                                          struct rt_bytes name) {
    const json_t *pair =
        json_object_get(file->declared, declaration_key(file, space, is_exchange, name));
    return pair ? &file->items[json_integer_value(json_array_get(pair, 1))].request : NULL;
}

static bool is_reserved(struct rt_bytes name) {
    return rt_bytes_starts_with(name, RT_BYTES_LITERAL(AMQP_RESERVED_PREFIX));
}

static bool is_built_in(struct rt_bytes name) {
    return !name.size ||
           rt_comma_list_has(
               "amq.direct,amq.fanout,amq.topic,amq.headers,amq.match,amq.rabbitmq.trace", name);
}

static void exchange_read(struct amqp_definitions *file, struct amqp_definition *item,
                          json_t *object) {
    if (!item_read(file, item, object, AMQP_DECLARE_EXCHANGE)) return;
    if (is_built_in(item->request.name))
        item->is_left_out = true;
    else if (is_reserved(item->request.name))
        amqp_definition_leave_out(item, file->notes, "RabbitMQ's own exchange is not imported");
    else
        declaration_check(file, item, object);
}

// Returns the type that a queue has if its arguments name none, or NULL if the file does not say.
// rabbitmqctl exports the type beside the arguments, in some releases as the name of a module.
static const char *queue_type_of(struct amqp_definitions *file, const json_t *object) {
    static const char *const types[] = {"quorum", "stream", "classic", NULL};
    struct amqp_members members = {.object = object, .arena = file->arena};
    for (const char *const *type = types; *type; type++) {
        if (strstr((const char *)amqp_member_bytes(object, "type").data, *type)) return *type;
    }
    if (!amqp_members_flag(&members, "durable") || amqp_members_flag(&members, "auto_delete"))
        return NULL;
    return json_string_value(json_object_get(
        file->declared, default_queue_type_key(file, namespace_index(file, &members, "vhost"))));
}

static void queue_read(struct amqp_definitions *file, struct amqp_definition *item,
                       json_t *object) {
    amqp_queue_type_add(object, queue_type_of(file, object));
    if (!item_read(file, item, object, AMQP_DECLARE_QUEUE)) return;
    if (is_reserved(item->request.name))
        return amqp_definition_leave_out(item, file->notes, "a server-named queue is not imported");
    declaration_check(file, item, object);
}

static void binding_read(struct amqp_definitions *file, struct amqp_definition *item,
                         json_t *object) {
    const struct amqp_change_request *request = &item->request;
    if (!item_read(file, item, object, AMQP_BIND)) return;
    item->source = declaration_find(file, item->space, true, request->source);
    item->destination = declaration_find(file, item->space, request->is_to_exchange, request->name);
    item->needs_source = !item->source && !is_built_in(request->source);
    item->needs_destination =
        !item->destination && !(request->is_to_exchange && is_built_in(request->name));
    if (!request->source.size && rt_bytes_equal(request->name, request->key))
        item->is_left_out = true;
    else if ((item->needs_source && is_reserved(request->source)) ||
             (item->needs_destination && is_reserved(request->name)))
        amqp_definition_leave_out(item, file->notes, "one end of the binding is not imported");
    else
        item_check(file, item, object);
}

static void policy_read(struct amqp_definitions *file, struct amqp_definition *item,
                        json_t *object) {
    const json_t *definition = json_object_get(object, "definition");
    if (!item_read(file, item, object, AMQP_PUT_POLICY) || !item_check(file, item, object)) return;
    if (json_object_get(definition, "ha-mode"))
        item_message_add(file->notes, item,
                         "ha-mode has no effect; every stored queue is replicated");
    if (json_object_get(definition, "federation-upstream") ||
        json_object_get(definition, "federation-upstream-set"))
        item_message_add(file->notes, item,
                         "federation is not supported, and its keys have no effect");
}

// rabbitmqctl may export an object as a list of pairs.
static void pair_list_to_object(json_t *parent, const char *member) {
    const json_t *pairs = json_object_get(parent, member);
    if (!json_is_array(pairs)) return;
    json_t *object = json_object();
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        const json_t *pair = json_array_get(pairs, i);
        json_object_set(object, json_string_value(json_array_get(pair, 0)),
                        json_array_get(pair, 1));
    }
    json_object_set_new(parent, member, object);
}

static void parameter_read(struct amqp_definitions *file, struct amqp_definition *item,
                           json_t *object) {
    if (!amqp_member_is(object, "component", "operator_policy")) {
        struct rt_bytes component = amqp_member_bytes(object, "component");
        item->request.name = amqp_member_bytes(object, "name");
        return amqp_definition_leave_out(item, file->notes,
                                         rt_arena_print(file->arena,
                                                        "the component '%.*s' is not supported",
                                                        AMQP_TEXT(component)));
    }
    pair_list_to_object(object, "value");
    json_object_update_missing(object, json_object_get(object, "value"));
    pair_list_to_object(object, "definition");
    if (!item_read(file, item, object, AMQP_PUT_POLICY)) return;
    item->request.is_of_operator = true;
    item_check(file, item, object);
}

// USERS AND PERMISSIONS do not become items, since the topology does not have them.

static void user_read(struct amqp_definitions *file, struct amqp_definition *item, json_t *object) {
    struct amqp_members members = {.object = object, .arena = file->arena};
    item->request.name = amqp_members_short(&members, "name", NULL);
    item->is_left_out = true;
    json_t *edit = amqp_user_edit(&members, item->request.name);
    // Skips an invalid user, which is safe since it grants no right. A template may have a variable
    // in place of a hash.
    if (!edit)
        return item_message_add(file->is_strict ? file->faults : file->notes, item,
                                rt_arena_print(file->arena, "not imported: %s", members.fault));
    if (amqp_user_is_default(edit)) {
        json_decref(edit);
        return item_message_add(
            file->notes, item,
            "not imported, since its password is well known and would log in from "
            "any host; 'geminga users add guest' sets one");
    }
    if (rt_json_has_text(json_object_get(edit, "tags"), "administrator"))
        item_message_add(file->notes, item,
                         "the tag administrator holds for the vhosts in which the user has a "
                         "permission; users and vhosts need a superuser");
    if (json_object_size(json_object_get(object, "limits")))
        item_message_add(file->notes, item, "its limits are not imported");
    json_array_append_new(file->users, edit);
}

// Reads a permission. An invalid topic permission is replaced by one that permits no key, because a
// user without a topic permission may use every key.
static void permission_read(struct amqp_definitions *file, struct amqp_definition *item,
                            json_t *object) {
    struct amqp_members members = {.object = object, .arena = file->arena}, patterns = members;
    const bool is_of_topics = strcmp(item->section, "topic_permissions") == 0;
    const struct rt_bytes user = item->request.name = amqp_members_short(&members, "user", NULL);
    const size_t index = namespace_index(file, &members, "vhost");
    struct broker_rabbitmq_permission permission = amqp_permission_read(&patterns, is_of_topics);
    item->is_left_out = true;
    if (members.fault) return item_message_add(file->faults, item, members.fault);
    json_t *edit = amqp_permission_edit(&patterns, user, "add", permission);
    if (!edit) {
        item_message_add(file->faults, item,
                         rt_arena_print(file->arena, "%s%s", patterns.fault,
                                        is_of_topics ? "; if skipped, it permits no key" : ""));
        permission.write = permission.read = RT_BYTES_LITERAL("a^");
        if (!is_of_topics || !(edit = amqp_permission_edit(&members, user, "add", permission)))
            return;
    }
    const char *space = json_string_value(json_array_get(file->spaces, index));
    if (!json_object_get(file->rules, space)) json_object_set_new(file->rules, space, json_array());
    json_array_append_new(json_object_get(file->rules, space), edit);
    ++*(is_of_topics ? &file->topic_permission_count : &file->permission_count);
}

// THE FILE

static const struct section {
    const char *name;
    void (*read)(struct amqp_definitions *file, struct amqp_definition *item, json_t *object);
    const char *advice;  // for a section that is not imported
} sections[] = {
    {"global_parameters", .advice = "they describe the RabbitMQ cluster"},
    {"vhosts", .read = vhost_read},
    {"users", .read = user_read},
    {"topic_permissions", .read = permission_read},
    {"permissions", .read = permission_read},
    {"parameters", .read = parameter_read},
    {"policies", .read = policy_read},
    {"exchanges", .read = exchange_read},
    {"queues", .read = queue_read},
    {"bindings", .read = binding_read},
    {0},
};

// Sorts policies so that the highest priority is written first. Otherwise a lower one's length
// limit or TTL would drop messages of existing queues until it is overridden.
static int policy_compare(const void *left, const void *right) {
    const struct amqp_definition *a = left, *b = right;
    if (a->request.priority != b->request.priority)
        return a->request.priority > b->request.priority ? -1 : 1;
    int order = rt_bytes_compare(a->request.name, b->request.name);
    return order ? order : (a->position > b->position) - (a->position < b->position);
}

// Returns why the section is not imported, or NULL.
static const char *section_advice(const struct amqp_definitions *file,
                                  const struct section *section) {
    if (section->read != user_read && section->read != permission_read) return section->advice;
    if (file->only_space && file->has_several_vhosts)
        return "they belong to several vhosts; import the file without naming one";
    if (section->read == user_read && !file->takes_users)
        return "users belong to the cluster, and need a superuser";
    return NULL;
}

static void section_read(struct amqp_definitions *file, const struct section *section,
                         const json_t *list) {
    size_t count = json_array_size(list), first = file->count;
    const char *advice = section_advice(file, section);
    const char *left_out = advice ? rt_arena_print(file->arena, "not imported; %s", advice) : NULL;
    for (size_t i = 0; advice && section->read && i < count; i++) {
        const struct amqp_definition item = {
            .section = section->name,
            .position = i,
            .request.name = amqp_member_bytes(json_array_get(list, i),
                                              section->read == user_read ? "name" : "user")};
        item_message_add(file->notes, &item, left_out);
    }
    if (count && advice && !section->read)
        json_array_append_new(
            file->notes, json_sprintf("%s: %zu not imported; %s", section->name, count, advice));
    for (size_t i = 0; !advice && i < count; i++) {
        struct amqp_definition *item = &file->items[file->count];
        *item = (struct amqp_definition){.section = section->name, .position = i};
        section->read(file, item, json_array_get(list, i));
        if (!item->is_left_out) file->count++;
    }
    if (section->read == policy_read || section->read == parameter_read)
        qsort(file->items + first, file->count - first, sizeof(*file->items), policy_compare);
}

// Counts the objects, and notes lists with unknown names, which may be misspelt.
static rt_err sections_check(struct amqp_definitions *file, json_t *root, size_t *objects,
                             struct rt_why *why) {
    const char *name;
    const json_t *list;
    bool has_section = false;
    json_object_foreach(root, name, list) {
        const struct section *section = sections;
        while (section->name && strcmp(section->name, name) != 0) section++;
        if (section->name && !json_is_array(list) && !json_is_null(list))
            return rt_why_set(why, RT_EINVAL, "'%s' must be a list", name);
        if (!section->name && json_array_size(list))
            json_array_append_new(file->notes,
                                  json_sprintf("%s: not imported; the name is unknown", name));
        has_section |= section->name != NULL;
        *objects += json_array_size(list);
    }
    if (!has_section)
        return rt_why_set(why, RT_EINVAL, "the file has no list such as 'queues' or 'exchanges'");
    if (*objects > OBJECTS_MAX)
        return rt_why_set(why, RT_EINVAL, "the file has more than %d objects; split it",
                          OBJECTS_MAX);
    return RT_OK;
}

static json_t *value_retain(struct amqp_definitions *file, json_t *value) {
    json_array_append_new(file->owner, value);
    return value;
}

rt_err amqp_definitions_read(struct amqp_definitions *file, struct rt_bytes text,
                             struct rt_why *why) {
    size_t objects = 0;
    file->owner = json_array();
    file->spaces = value_retain(file, json_pack("[s*]", file->only_space));
    file->users = value_retain(file, json_array());
    file->rules = value_retain(file, json_object());
    file->faults = value_retain(file, json_array());
    file->notes = value_retain(file, json_array());
    file->space_indexes = value_retain(file, json_object());
    file->vhosts = value_retain(file, json_array());
    file->declared = value_retain(file, json_object());
    json_t *root = value_retain(file, amqp_object_parse(text, why));
    if (!root || sections_check(file, root, &objects, why)) return RT_EINVAL;
    // The export of a single vhost has the vhost's metadata at its top, which is one more item.
    if (file->only_space && json_object_get(root, "metadata") && !json_object_get(root, "vhosts"))
        json_object_set_new(root, "vhosts",
                            json_pack("[{s:O}]", "metadata", json_object_get(root, "metadata")));
    file->has_several_vhosts = json_array_size(json_object_get(root, "vhosts")) > 1;
    file->items = rt_arena_zero(file->arena, objects + 1, sizeof(*file->items));
    for (const struct section *section = sections; section->name; section++)
        section_read(file, section, json_object_get(root, section->name));
    if (json_array_size(file->spaces) > VHOSTS_MAX)
        return rt_why_set(why, RT_EINVAL, "the file has more than %d vhosts; split it", VHOSTS_MAX);
    return RT_OK;
}
