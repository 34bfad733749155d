// An item of an import is {"what", "edit"}, and gets "result" and "reason" from each answer.
#include "cli/users/import.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/auth/rules/rules.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"
#include "runtime/escape.h"
#include "runtime/text/comma_list.h"
#include "runtime/text_file.h"

enum {
    FILE_SIZE_MAX = 256 << 20,
    BATCH_EDITS_MAX = 2000,
    BATCH_PASSWORDS_MAX = 100,  // in clear, which the broker has to hash
    BATCH_BYTES = 256 << 10
};

// COLLECTING

bool users_import_read(struct users_import *import, const char *path, struct rt_bytes *text) {
    struct rt_buf content = {0};
    struct rt_why why = {{0}};
    rt_err err = rt_text_file_read(path, FILE_SIZE_MAX, &content, &why);
    if (err)
        pulsar_complain(import->session.command, "%s", why.text);
    else
        *text = RT_BYTES(rt_arena_text(&import->arena, rt_buf_bytes(&content)), content.size);
    rt_buf_fini(&content);
    return !err;
}

// Escapes the text, even for a pipe, since it comes from the imported source.
static json_t *escaped_json(const char *text) {
    struct rt_buf escaped = {0};
    rt_escape_text(&escaped, rt_bytes_of(text), false);
    json_t *value = rt_json_text(rt_buf_bytes(&escaped));
    rt_buf_fini(&escaped);
    return value;
}

static RT_PRINTF(1, 0) json_t *shown_format(const char *format, va_list arguments) {
    char text[2048];
    vsnprintf(text, sizeof(text), format, arguments);
    return escaped_json(text);
}

void users_import_leave_out(struct users_import *import, const char *what, const char *format,
                            ...) {
    va_list arguments;
    va_start(arguments, format);
    json_array_append_new(import->items,
                          json_pack("{s:o,s:s,s:o}", "what", escaped_json(what), "result",
                                    "invalid", "reason", shown_format(format, arguments)));
    va_end(arguments);
}

void users_import_lose_denial(struct users_import *import, const char *principal) {
    json_object_set_new_nocheck(import->undenied, principal, json_true());
}

void users_import_note(struct users_import *import, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    json_array_append_new(import->notes, shown_format(format, arguments));
    va_end(arguments);
}

static void item_add(struct users_import *import, json_t *list, const char *what, json_t *edit) {
    if (!edit) return users_import_leave_out(import, what, "it is not text in UTF-8");
    json_t *item = json_pack("{s:o,s:o}", "what", escaped_json(what), "edit", edit);
    json_array_append(list, item);
    json_array_append_new(import->items, item);
}

void users_import_add_user(struct users_import *import, const char *what, json_t *edit) {
    item_add(import, import->users, what, edit);
}

void users_import_add_rules(struct users_import *import, const char *what, const char *space,
                            json_t *edit) {
    if (edit && !json_object_get(import->spaces, space))
        json_object_set_new_nocheck(import->spaces, space, json_array());
    item_add(import, json_object_get(import->spaces, space), what, edit);
}

// SENDING

static json_t *batch_build(const json_t *items, size_t first) {
    json_t *batch = json_array();
    size_t bytes = 0, passwords = 0;
    for (size_t i = first; i < json_array_size(items) && i - first < BATCH_EDITS_MAX &&
                           bytes < BATCH_BYTES && passwords < BATCH_PASSWORDS_MAX;
         i++) {
        json_t *edit = json_object_get(json_array_get(items, i), "edit");
        bytes += json_dumpb(edit, NULL, 0, JSON_COMPACT);
        passwords += json_is_string(json_object_get(edit, "password"));
        json_array_append(batch, edit);
    }
    return batch;
}

static bool items_send(struct users_import *import, const char *path, const json_t *items) {
    for (size_t at = 0; path && at < json_array_size(items);) {
        json_t *batch = batch_build(items, at);
        size_t count = json_array_size(batch);
        json_t *results = users_send(&import->session, "POST", path, batch);
        bool is_whole = json_array_size(results) == count;
        if (results && !is_whole)
            pulsar_complain(import->session.command, "the broker's answer lacks results");
        for (size_t i = 0; is_whole && i < count; i++)
            json_object_update(json_array_get(items, at++), json_array_get(results, i));
        json_decref(results);
        if (!is_whole) return false;
    }
    return path != NULL;
}

// Rules go first, so that no user can log in before its denials hold.
static bool rules_and_users_send(struct users_import *import, bool is_dry) {
    const char *space;
    json_t *items;
    size_t i;
    json_array_foreach(import->items, i, items) {
        if (!json_object_get(items, "edit")) continue;
        json_object_del(items, "result");
        json_object_del(items, "reason");
    }
    json_object_foreach(import->spaces, space, items) {
        const char *last = is_dry ? "rules?dryRun=true" : "rules";
        if (!items_send(import, users_space_path(&import->session, &import->arena, space, last),
                        items))
            return false;
    }
    return items_send(import, is_dry ? "users?dryRun=true" : "users", import->users);
}

// THE REPORT

enum outcome { ADDED, CHANGED, REMOVED, UNCHANGED, LEFT_OUT, UNKNOWN, OUTCOMES };

static enum outcome outcome_of(const json_t *item) {
    static const char *const results[] = {"created", "changed", "removed", "unchanged"};
    const char *result = json_string_value(json_object_get(item, "result"));
    if (!result) return UNKNOWN;
    // The broker reports the principal as changed, but an ACL never replaces another, so it counts
    // as added.
    const json_t *added = json_object_get(json_object_get(item, "edit"), "add");
    if (json_object_get(added, "kafka") && strcmp(result, "changed") == 0) return ADDED;
    enum outcome outcome = ADDED;
    while (outcome < LEFT_OUT && strcmp(results[outcome], result) != 0) outcome++;
    return outcome;
}

static bool has_left_out(const struct users_import *import) {
    for (size_t i = 0; i < json_array_size(import->items); i++) {
        if (outcome_of(json_array_get(import->items, i)) == LEFT_OUT) return true;
    }
    return false;
}

static void report_print(const struct users_import *import, const char *title) {
    static const char *const words[OUTCOMES] = {"added",     "changed",  "removed",
                                                "unchanged", "left out", "unconfirmed"};
    size_t counts[OUTCOMES] = {0}, i;
    const json_t *item;
    json_array_foreach(import->items, i, item) {
        const char *reason = json_string_value(json_object_get(item, "reason"));
        json_t *escaped = escaped_json(reason ? reason : "");
        counts[outcome_of(item)]++;
        printf("%-11s %s%s%s\n", words[outcome_of(item)],
               json_string_value(json_object_get(item, "what")), reason ? ": " : "",
               json_string_value(escaped));
        json_decref(escaped);
    }
    json_array_foreach(import->notes, i, item)
        printf("%-11s %s\n", "note", json_string_value(item));
    printf("%s", title);
    for (i = 0; i < OUTCOMES; i++) {
        if (counts[i] || (i != REMOVED && i != UNKNOWN))
            printf("%s %zu %s", i ? "," : ":", counts[i], words[i]);
    }
    printf(".\n");
    fflush(stdout);
}

// WITHHOLDING, after the dry run

static void item_withhold(json_t *item, const char *reason) {
    json_object_del(item, "edit");
    json_object_update_new(item, json_pack("{s:s,s:s}", "result", "invalid", "reason", reason));
}

// Whether the item adds a deny rule (if `denies`) or an allow rule (if not).
static bool item_adds_deny_or_allow(const json_t *item, bool denies) {
    json_t *kinds = json_object_get(json_object_get(item, "edit"), "add"), *rules, *rule;
    const char *kind;
    size_t i;
    json_object_foreach(kinds, kind, rules) {
        const bool is_acl = strcmp(kind, "kafka") == 0;
        json_array_foreach(rules, i, rule) {
            const char *word =
                json_string_value(json_object_get(rule, is_acl ? "permission" : "access"));
            if (word && (strcmp(word, is_acl ? "Deny" : "deny") == 0) == denies) return true;
        }
    }
    return false;
}

// Returns the principal of an item with rules, or of a user. NULL: it has no edit.
static const char *item_principal(struct users_import *import, const json_t *item) {
    const json_t *edit = json_object_get(item, "edit");
    const char *user = json_string_value(json_object_get(edit, "name"));
    return user ? rt_arena_print(&import->arena, BROKER_PRINCIPAL_PREFIX "%s", user)
                : json_string_value(json_object_get(edit, "principal"));
}

// Withholds the users and permissions of principals whose deny rule was left out. Returns the items
// that may still be sent. Users are withheld too, since they would get the rights of "User:*".
static json_t *unsafe_grants_withhold(struct users_import *import, const json_t *items) {
    const bool is_for_all = json_object_get(import->undenied, BROKER_PRINCIPAL_EVERYBODY) != NULL;
    json_t *kept = json_array(), *item;
    size_t i;
    json_array_foreach(items, i, item) {
        const char *principal = item_principal(import, item);
        if (outcome_of(item) < UNCHANGED &&
            (items == import->users || item_adds_deny_or_allow(item, false)) &&
            (is_for_all || (principal && json_object_get(import->undenied, principal))))
            item_withhold(item, "a denial that holds for it is left out");
        else
            json_array_append(kept, item);
    }
    return kept;
}

static void lost_denials_propagate(struct users_import *import) {
    const char *space;
    json_t *item, *items;
    size_t i;
    json_array_foreach(import->items, i, item) {
        if (outcome_of(item) == LEFT_OUT && item_adds_deny_or_allow(item, true))
            users_import_lose_denial(import, item_principal(import, item));
    }
    if (!json_object_size(import->undenied)) return;
    json_object_foreach(import->spaces, space, items)
        json_object_set_new_nocheck(import->spaces, space, unsafe_grants_withhold(import, items));
    items = unsafe_grants_withhold(import, import->users);
    json_decref(import->users);
    import->users = items;
}

// Leaves out users that would become superusers or proxies. Many password files have an "admin",
// who must not get the whole cluster. A proxy's role can read all hashes and act for other roles.
static bool privileged_users_withhold(struct users_import *import) {
    if (!json_array_size(import->users)) return true;
    json_t *settings = admin_get(&import->session, "brokers/configuration/runtime", true);
    json_t *users =
        settings ? users_list(&import->session, &import->arena, "users?", "users", "name") : NULL;
    json_t *superusers = json_object(), *kept = json_array(), *item;
    const char *roles = json_string_value(json_object_get(settings, "superUserRoles"));
    const char *proxies = json_string_value(json_object_get(settings, "proxyRoles"));
    size_t i;
    json_array_foreach(users, i, item) {
        if (json_is_true(json_object_get(item, "superuser")))
            json_object_set(superusers, json_string_value(json_object_get(item, "name")), item);
    }
    json_array_foreach(import->users, i, item) {
        const char *name =
            json_string_value(json_object_get(json_object_get(item, "edit"), "name"));
        if (!name || outcome_of(item) >= UNCHANGED ||
            !(json_object_get(superusers, name) ||
              (roles && rt_comma_list_has(roles, rt_bytes_of(name))) ||
              (proxies && rt_comma_list_has(proxies, rt_bytes_of(name))))) {
            json_array_append(kept, item);
            continue;
        }
        item_withhold(item,
                      "this name is a superuser of the cluster or in proxyRoles; 'users passwd' or "
                      "'users add' sets its password");
    }
    json_decref(import->users);
    import->users = kept;
    json_decref(superusers);
    json_decref(settings);
    json_decref(users);
    return users != NULL;
}

static int import_finish(struct users_import *import) {
    const struct users_import_flags *flags = import->flags;
    if (!rules_and_users_send(import, true) || !privileged_users_withhold(import))
        return CLI_FAILED;
    lost_denials_propagate(import);
    bool is_stopped = has_left_out(import) && !flags->skips_invalid;
    bool is_dry = flags->is_dry_run || is_stopped;
    bool is_sent = is_dry || rules_and_users_send(import, false);
    report_print(import, is_dry    ? "Dry run, nothing was changed"
                         : is_sent ? "Imported"
                                   : "Imported in part");
    if (is_stopped)
        pulsar_complain(import->session.command,
                        "mend what is left out, or import the rest with --skip-invalid");
    if (!is_sent)
        pulsar_complain(import->session.command, "the import has not ended; run it again");
    return is_sent && (flags->skips_invalid || !has_left_out(import)) ? CLI_OK : CLI_FAILED;
}

int users_import_run(const struct users_import_flags *flags, users_importer *importer,
                     const char *source) {
    struct users_import import = {.flags = flags, .source = source};
    int status = admin_session_open(&import.session, "users import", &flags->access);
    if (status) return status;
    import.items = json_array();
    import.users = json_array();
    import.notes = json_array();
    import.spaces = json_object();
    import.undenied = json_object();
    status = importer(&import) ? CLI_OK : CLI_FAILED;
    if (!status && !import.is_finished) status = import_finish(&import);
    json_decref(import.items);
    json_decref(import.users);
    json_decref(import.notes);
    json_decref(import.spaces);
    json_decref(import.undenied);
    rt_arena_fini(&import.arena);
    admin_session_close(&import.session);
    return status;
}
