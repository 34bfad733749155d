// `geminga users import mosquitto FILE`: the password file and the ACL file that a mosquitto.conf
// names. The lines of each principal replace those of an earlier import.
#include "broker/auth/rules/rules.h"
#include "cli/users/mosquitto_conf.h"
#include "proto/mqtt/names.h"

struct acls {
    struct users_import *import;
    struct mosquitto_security security;
    json_t *lists;  // the lines by principal
    json_t *patterns, *anonymous;
};

static bool is_word(struct rt_bytes word, const char *text) {
    return rt_bytes_equal(word, rt_bytes_of(text));
}

// Returns the user's rule list. Reports and returns NULL if the name cannot be a principal.
static json_t *user_rule_list_ensure(struct acls *acls, const struct mosquitto_lines *lines,
                                     struct rt_bytes user) {
    struct users_import *import = acls->import;
    const char *principal =
        rt_arena_print(&import->arena, BROKER_PRINCIPAL_PREFIX "%.*s", (int)user.size, user.data);
    json_t *list = json_object_get(acls->lists, principal);
    const char *fault = NULL;
    if (!user.size || memchr(user.data, '\0', user.size))
        fault = "the name of the user is empty or has a NUL";
    else if (list == acls->patterns || list == acls->anonymous)
        fault = "the names * and ANONYMOUS stand for other clients here: rename the user";
    else if (!list && json_object_set_new(acls->lists, principal, list = json_array()))
        fault = "the name of the user is not UTF-8";
    if (fault) users_import_leave_out(import, mosquitto_lines_location(import, lines), "%s", fault);
    return fault ? NULL : list;
}

static bool passwords_import(struct acls *acls) {
    struct users_import *import = acls->import;
    struct mosquitto_lines lines;
    if (!mosquitto_lines_open(import, acls->security.password_file, &lines)) return false;
    for (struct rt_bytes hash; mosquitto_lines_next(&lines, &hash);) {
        const char *place = mosquitto_lines_location(import, &lines);
        const struct rt_bytes user = mosquitto_word_next(&hash, ':');
        const size_t known = json_object_size(acls->lists);
        if (!rt_bytes_starts_with(hash, RT_BYTES_LITERAL("$"))) {
            users_import_leave_out(import, place,
                                   "expected USER:HASH; `mosquitto_passwd -U` hashes passwords");
            continue;
        }
        if (!user_rule_list_ensure(acls, &lines, user)) continue;
        place = rt_arena_print(&import->arena, "%s: user %.*s", place, (int)user.size, user.data);
        if (json_object_size(acls->lists) == known)
            users_import_leave_out(import, place, "an earlier line has this user");
        else
            users_import_add_user(import, place,
                                  json_pack("{s:s%,s:s%}", "name", user.data, user.size, "hash",
                                            hash.data, hash.size));
    }
    return true;
}

// A single word is the topic, even if it is "read". Returns why the line is invalid, or NULL.
static const char *acl_line_add(struct acls *acls, json_t *list, struct rt_bytes rest) {
    struct rt_bytes access = mosquitto_word_next(&rest, ' ');
    if (!rest.size) {
        rest = access;
        access = RT_BYTES_LITERAL("readwrite");
    }
    if (!is_word(access, "read") && !is_word(access, "write") && !is_word(access, "readwrite") &&
        !is_word(access, "deny"))
        return "the access is none of read, write, readwrite and deny";
    if (!proto_mqtt_filter_is_valid(rest)) return "the topic is not a valid MQTT filter";
    char *topic = rt_arena_text(&acls->import->arena, rest);
    // Replaces %c by %u: Mosquitto named these clients after their user, but here devices choose
    // their own client ids.
    if (list == acls->patterns && acls->security.names_clients_by_user) {
        for (char *at = topic; (at = strstr(at, "%c"));) at[1] = 'u';
    }
    json_array_append_new(
        list, json_pack("{s:s%,s:s}", "access", access.data, access.size, "topic", topic));
    return NULL;
}

// Treats an invalid line as a lost denial, unless it begins with read, write or readwrite.
static void invalid_line_record(struct acls *acls, const json_t *list, struct rt_bytes rest) {
    const struct rt_bytes access = mosquitto_word_next(&rest, ' ');
    const char *principal;
    json_t *other;
    if (is_word(access, "read") || is_word(access, "write") || is_word(access, "readwrite")) return;
    json_object_foreach(acls->lists, principal, other) {
        if (other == list) users_import_lose_denial(acls->import, principal);
    }
}

static bool acl_file_import(struct acls *acls) {
    struct mosquitto_lines lines;
    json_t *list = acls->anonymous;
    if (!mosquitto_lines_open(acls->import, acls->security.acl_file, &lines)) return false;
    for (struct rt_bytes rest; mosquitto_lines_next(&lines, &rest);) {
        const struct rt_bytes word = mosquitto_word_next(&rest, ' ');
        const char *fault = NULL;
        if (is_word(word, "user")) {
            list = user_rule_list_ensure(acls, &lines, rest);
        } else if (is_word(word, "pattern")) {
            fault = acl_line_add(acls, acls->patterns, rest);
            if (fault) invalid_line_record(acls, acls->patterns, rest);
        } else if (is_word(word, "topic")) {
            fault = list ? acl_line_add(acls, list, rest) : "the user of this line is not known";
            if (fault && list) invalid_line_record(acls, list, rest);
        } else {
            fault = "expected user, topic or pattern, and a space";
            list = NULL;  // it may be a misspelled `user`
        }
        if (fault)
            users_import_leave_out(acls->import, mosquitto_lines_location(acls->import, &lines),
                                   "%s", fault);
    }
    return true;
}

static void access_only_rule_add(json_t *list, const char *access) {
    json_array_append_new(list, json_pack("{s:s}", "access", access));
}

// Adds what Mosquitto's settings imply, and passes each list to the import.
static void rule_lists_import(struct acls *acls) {
    struct users_import *import = acls->import;
    const struct mosquitto_security *security = &acls->security;
    const char *principal;
    json_t *list;
    const bool is_open = !security->acl_file && !security->has_plugin;
    // A rule for every role would also admit the roles of other tenants, so it is added only if
    // there is no password file.
    if (is_open && !security->password_file) access_only_rule_add(acls->patterns, "readwrite");
    if (is_open || json_array_size(acls->patterns))
        users_import_note(import, "%s: %s may use the MQTT topics of %s",
                          is_open ? "there is no acl_file" : "by the pattern lines",
                          json_array_size(acls->patterns) ? "every role of the cluster"
                                                          : "each of these users",
                          import->flags->space);
    if (!security->allows_anonymous) {
        json_array_clear(acls->anonymous);
        access_only_rule_add(acls->anonymous, "deny");
    }
    json_object_foreach(acls->lists, principal, list) {
        if (list != acls->patterns && !json_array_size(list) && !json_array_size(acls->patterns))
            access_only_rule_add(list, is_open ? "readwrite" : "connect");
        users_import_add_rules(import, rt_arena_print(&import->arena, "ACL of %s", principal),
                               import->flags->space,
                               json_pack("{s:s,s:[s],s:{s:O}}", "principal", principal, "clear",
                                         "mosquitto", "add", "mosquitto", list));
    }
}

static void settings_report(struct users_import *import,
                            const struct mosquitto_security *security) {
    users_import_note(import,
                      "users and ACLs act only with authenticationEnabled=true and "
                      "AuthenticationProviderBasic");
    if (security->allows_anonymous)
        users_import_note(
            import, "allow_anonymous: set anonymousUserRole=anonymous%s",
            security->password_file ? "" : "; a client that sends a password needs a user here");
    if (security->names_clients_by_user)
        users_import_note(import,
                          "use_username_as_clientid: devices keep their own client ids, "
                          "and %%c in patterns has become %%u");
}

bool users_import_mosquitto(struct users_import *import) {
    struct acls acls = {.import = import};
    if (!mosquitto_conf_read(import, &acls.security)) return false;
    acls.lists = json_object();
    json_object_set_new(acls.lists, BROKER_PRINCIPAL_EVERYBODY, acls.patterns = json_array());
    json_object_set_new(acls.lists, BROKER_PRINCIPAL_ANONYMOUS, acls.anonymous = json_array());
    const bool is_read = (!acls.security.password_file || passwords_import(&acls)) &&
                         (!acls.security.acl_file || acl_file_import(&acls));
    if (is_read) {
        settings_report(import, &acls.security);
        rule_lists_import(&acls);
    }
    json_decref(acls.lists);
    return is_read;
}
