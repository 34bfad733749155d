#include "broker/listeners/amqp/management/users.h"

#include <string.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/service/identity/scram.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/text/comma_list.h"

// SHOWING

json_t *amqp_tags_json(const struct broker_user *user, bool is_superuser) {
    json_t *tags = json_array();
    for (size_t i = 0; user && i < user->tag_count; i++)
        json_array_append_new(tags, json_string(user->tags[i]));
    if (is_superuser && !rt_json_has_text(tags, "administrator"))
        json_array_append_new(tags, json_string("administrator"));
    return tags;
}

json_t *amqp_user_json(struct rt_bytes name, json_t *tags, const json_t *password) {
    const struct rt_bytes hash = broker_password_hash(password);
    const char *algorithm = broker_hash_rabbit_algorithm(hash);
    return json_pack("{s:o, s:o, s:s, s:o*, s:o, s:{}}", "name", rt_json_text(name),
                     "password_hash", rt_json_text(algorithm ? hash : RT_BYTES_LITERAL("")),
                     "hashing_algorithm", algorithm ? algorithm : "rabbit_password_hashing_sha256",
                     "geminga_hash", password && !algorithm ? rt_json_text(hash) : NULL, "tags",
                     tags, "limits");
}

json_t *amqp_permission_json(const struct broker_rabbitmq_permission *permission,
                             struct rt_bytes user, const char *vhost) {
    const bool is_of_topics = permission->is_of_topics;
    return json_pack("{s:o, s:s, s:o, s:o, s:o}", "user", rt_json_text(user), "vhost", vhost,
                     is_of_topics ? "exchange" : "configure",
                     rt_json_text(is_of_topics ? permission->exchange : permission->configure),
                     "write", rt_json_text(permission->write), "read",
                     rt_json_text(permission->read));
}

// USERS

// Reads the tags. RabbitMQ before 3.9 has them in one comma-separated string.
static json_t *tags_read(struct amqp_members *members) {
    const json_t *given = json_object_get(members->object, "tags");
    if (!given || json_is_null(given)) return NULL;
    json_t *tags = json_array();
    const char *list = json_string_value(given);
    for (struct rt_bytes tag = {}; list && (tag = rt_comma_list_next(&list)).size;)
        json_array_append_new(tags, rt_json_text(tag));
    for (size_t i = 0; i < json_array_size(given); i++) {
        json_t *tag = json_array_get(given, i);
        if (!json_is_string(tag)) amqp_members_fail(members, "tags", "must be texts");
        if (json_string_length(tag)) json_array_append(tags, tag);
    }
    if ((!json_is_string(given) && !json_is_array(given)) ||
        json_array_size(tags) > BROKER_USER_TAGS_MAX)
        amqp_members_fail(members, "tags", "must be a list of up to 32 texts");
    return tags;
}

// Reads the password into `edit`. If the object has no password member, the password stays as it
// is. An empty password removes it.
static void password_read(struct amqp_members *members, json_t *edit) {
    const json_t *object = members->object;
    const char *name = json_object_get(object, "geminga_hash") ? "geminga_hash" : "password_hash";
    struct rt_bytes hash = amqp_members_text(members, "password_hash", "");
    const struct rt_bytes clear = amqp_members_text(members, "password", "");
    struct rt_why why;
    if (!hash.size && !clear.size) hash = amqp_members_text(members, name, "");
    if (hash.size && clear.size)
        amqp_members_fail(members, "password", "must not be given beside password_hash");
    else if (hash.size && broker_hash_validate(hash, &why))
        amqp_members_fail(members, name,
                          rt_arena_print(members->arena, "is refused: %s", why.text));
    else if (clear.size > BROKER_PASSWORD_BYTES_MAX ||
             (clear.size && memchr(clear.data, 0, clear.size)))
        amqp_members_fail(members, "password", "is too long, or has a NUL");
    else if (hash.size || clear.size)
        json_object_set_new(edit, hash.size ? "hash" : "password",
                            rt_json_text(hash.size ? hash : clear));
    else if (json_is_string(json_object_get(object, "password")) ||
             (json_is_string(json_object_get(object, "password_hash")) &&
              !json_object_get(object, "geminga_hash")))
        json_object_set_new(edit, "password", json_null());
}

json_t *amqp_user_edit(struct amqp_members *members, struct rt_bytes name) {
    const char *fault = broker_user_name_fault(name);
    if (fault)
        amqp_members_fail(members, "name", rt_arena_print(members->arena, "is refused: %s", fault));
    json_t *edit = json_pack("{s:o, s:o*}", "name", rt_json_text(name), "tags", tags_read(members));
    password_read(members, edit);
    if (!members->fault) return edit;
    json_decref(edit);
    return NULL;
}

bool amqp_user_is_default(const json_t *edit) {
    const struct rt_bytes hash = amqp_member_bytes(edit, "hash");
    return amqp_member_is(edit, "name", "guest") &&
           (amqp_member_is(edit, "password", "guest") ||
            (broker_hash_rabbit_algorithm(hash) &&
             broker_hash_matches(hash, RT_BYTES_LITERAL("guest"))));
}

// PERMISSIONS

struct broker_rabbitmq_permission amqp_permission_read(struct amqp_members *members,
                                                       bool is_of_topics) {
    struct broker_rabbitmq_permission permission = {.is_of_topics = is_of_topics};
    if (is_of_topics)
        permission.exchange = amqp_members_short(members, "exchange", NULL);
    else
        permission.configure = amqp_members_text(members, "configure", NULL);
    permission.write = amqp_members_text(members, "write", NULL);
    permission.read = amqp_members_text(members, "read", NULL);
    return permission;
}

json_t *amqp_permission_edit(struct amqp_members *members, struct rt_bytes user, const char *verb,
                             struct broker_rabbitmq_permission permission) {
    const struct broker_rule rule = {.kind = BROKER_RULE_RABBITMQ, .permission = permission};
    const char *principal =
        rt_arena_print(members->arena, BROKER_PRINCIPAL_PREFIX "%.*s", AMQP_TEXT(user));
    struct rt_why why;
    if (!user.size || strlen(principal) != strlen(BROKER_PRINCIPAL_PREFIX) + user.size)
        amqp_members_fail(members, "user", "is empty, or has a NUL");
    if (members->fault) return NULL;
    if (!broker_rule_check(rt_bytes_of(principal), &rule, &why) &&
        (strcmp(verb, "add") != 0 ||
         !broker_rule_check_matchable(rt_bytes_of(principal), &rule, &why)))
        return json_pack("{s:s, s:{s:[o]}}", "principal", principal, verb, "rabbitmq",
                         broker_rule_json(&rule));
    members->fault = rt_arena_optional_text(members->arena, why.text);
    return NULL;
}
