// Checks of the whole run before its first change: that a superuser remains, that the brokers
// accept the users and rules, and whether pruning would delete messages.
#include <string.h>

#include "broker/auth/rules/rules.h"
#include "cli/apply/apply.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"

// USERS

// Checks that a superuser remains. If some superuser has a password now, one with a password must
// remain.
static bool superuser_remains_check(struct apply *run) {
    const struct apply_item *lost = NULL;
    unsigned before = 0, after = 0;  // 1: there is a superuser; 2: with a password
    for (size_t i = 0; i < run->cluster.count; i++) {
        const struct apply_item *user = run->cluster.all[i];
        if (user->kind != &apply_user || !apply_is_superuser(run, user)) continue;
        const unsigned rank = user->password ? 2 : 1;
        if (rank > before) lost = user;
        if (rank > before) before = rank;
        if (rank > after && !user->twin && !user->is_removed) after = rank;
    }
    for (size_t i = 0; i < run->file.count; i++) {
        const struct apply_item *user = run->file.all[i];
        if (user->kind != &apply_user || !apply_is_superuser(run, user)) continue;
        const unsigned rank = user->password || (user->twin && user->twin->password) ? 2 : 1;
        if (rank > after) after = rank;
    }
    if (!lost || after >= before) return true;
    return apply_mistake_record(&run->mistake, lost->twin ? lost->twin->line : 0,
                                "no superuser%s would be left; keep %s one, or add another",
                                after ? " with a password" : "", lost->name);
}

static bool grantee_not_pruned_check(struct apply *run, const struct apply_item *item,
                                     const char *role) {
    const struct apply_item *user = apply_item_find(run, &run->cluster, &apply_user, NULL, role);
    if (!user || !user->is_removed) return true;
    return apply_mistake_record(&run->mistake, item->line,
                                "%s: the user %s would be pruned, which removes this right too",
                                apply_item_title(run, item), role);
}

static bool rights_remain_check(struct apply *run) {
    const size_t prefix = strlen(BROKER_PRINCIPAL_PREFIX);
    for (size_t i = 0; i < run->file.count && !run->mistake.text[0]; i++) {
        const struct apply_item *item = run->file.all[i];
        const json_t *roles = json_object_get(item->value, "adminRoles");
        if (item->kind == &apply_space_grant || item->kind == &apply_topic_grant)
            grantee_not_pruned_check(run, item, item->name);
        if (item->kind == &apply_rules && strncmp(item->name, BROKER_PRINCIPAL_PREFIX, prefix) == 0)
            grantee_not_pruned_check(run, item, item->name + prefix);
        for (size_t at = 0; at < json_array_size(roles); at++)
            grantee_not_pruned_check(run, item, json_string_value(json_array_get(roles, at)));
    }
    return !run->mistake.text[0];
}

// Tries the edits of users and rules in a dry run. Rules of a namespace that does not exist yet are
// tried on public/default, since their validity does not depend on the namespace. If that request
// fails, the real request decides.
static bool user_and_rule_edits_dry_run(struct apply *run) {
    struct apply_requests trials = {0};
    bool are_admitted = true;
    for (size_t i = 0; i < run->file.count; i++) {
        const struct apply_item *item = run->file.all[i];
        if (item->is_changed && item->kind == &apply_user)
            apply_request_add(run, &trials, item, "POST", "users?dryRun=true",
                              json_pack("[o]", apply_user_edit(item)));
        if (item->is_changed && item->kind == &apply_rules)
            apply_request_add(
                run, &trials, item, "POST",
                rt_arena_print(&run->arena, "namespaces/%s/rules?dryRun=true",
                               item->parent->twin ? item->parent->name : "public/default"),
                json_pack("[o]", apply_rules_edit(item)));
    }
    apply_requests_send(run, &trials);
    for (size_t i = 0; are_admitted && i < trials.count; i++) {
        const struct apply_request *trial = trials.all[i];
        const struct apply_item *space = trial->item->parent;
        are_admitted = !trial->failure || (space && !space->twin && trial->status >= 300);
        if (!are_admitted) apply_failure_print(run, trial);
    }
    apply_requests_fini(&trials);
    return are_admitted;
}

// MESSAGES. This check avoids starting a run that would fail. The brokers check again as they
// delete.

static void stats_request_add(struct apply *run, struct apply_requests *looks,
                              const struct apply_item *topic, const char *local) {
    apply_request_add(run, looks, topic, "GET",
                      rt_arena_print(&run->arena, "persistent/%s/%s/internalStats",
                                     topic->parent->name, users_encode(&run->arena, local)),
                      NULL);
}

// Requests the stats of a topic, and of the other topics that hold its delayed and half messages.
static void topic_requests_add(struct apply *run, struct apply_requests *looks,
                               const struct apply_item *topic) {
    const long long count = json_integer_value(json_object_get(topic->value, "partitions"));
    const json_t *staging_topics =
        json_object_get(run->staging_topics,
                        rt_arena_print(&run->arena, "%s/%s", topic->parent->name, topic->name));
    if (!count) stats_request_add(run, looks, topic, topic->name);
    for (long long i = 0; i < count; i++)
        stats_request_add(run, looks, topic,
                          rt_arena_print(&run->arena, "%s-partition-%lld", topic->name, i));
    for (size_t i = 0; i < json_array_size(staging_topics); i++)
        stats_request_add(run, looks, topic, json_string_value(json_array_get(staging_topics, i)));
}

static bool is_zero(const json_t *count) {
    return json_is_integer(count) && json_integer_value(count) == 0;
}

// Whether the response proves that there are no messages. An absent count proves nothing.
static bool response_shows_no_messages(const struct apply_request *look) {
    const json_t *compacted = json_object_get(look->answer, "compactedLedger");
    if (look->item->kind == &apply_queue) return is_zero(json_object_get(look->answer, "messages"));
    return is_zero(json_object_get(look->answer, "numberOfEntries")) &&
           json_integer_value(json_object_get(compacted, "entries")) <= 0;
}

static bool pruned_items_are_empty(struct apply *run, const struct apply_kind *kind) {
    struct apply_requests looks = {0};
    const struct apply_item *refused = NULL;
    for (size_t i = 0; !run->flags.deletes_messages && i < run->cluster.count; i++) {
        const struct apply_item *item = run->cluster.all[i];
        if (item->kind != kind || !item->is_removed) continue;
        const char *last =
            rt_arena_print(&run->arena, "queue?name=%s", users_encode(&run->arena, item->name));
        if (kind == &apply_topic)
            topic_requests_add(run, &looks, item);
        else
            apply_request_add(run, &looks, item, "GET", apply_amqp_path(run, item->parent, last),
                              NULL);
    }
    apply_requests_send(run, &looks);
    for (size_t i = 0; i < looks.count; i++) {
        const struct apply_request *look = looks.all[i];
        if (look->item == refused || apply_request_finds_nothing(look) ||
            (!look->failure && response_shows_no_messages(look)))
            continue;
        refused = look->item;
        if (look->failure) {
            apply_failure_print(run, look);
            break;
        }
        pulsar_complain("apply", "%s has messages; list it in %s, or add --delete-messages",
                        apply_item_title(run, refused), run->path);
    }
    apply_requests_fini(&looks);
    return !refused;
}

bool apply_guards_pass(struct apply *run) {
    if (!superuser_remains_check(run) || !rights_remain_check(run) ||
        !user_and_rule_edits_dry_run(run))
        return false;
    const bool are_queues_empty = pruned_items_are_empty(run, &apply_queue);
    return pruned_items_are_empty(run, &apply_topic) && are_queues_empty;
}
