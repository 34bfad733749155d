// Compares the file with the cluster, and turns the differences into requests and output lines.
#include <stdio.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "cli/apply/apply.h"
#include "runtime/terminal.h"

// WHAT GOES

// Whether the item is exempt from pruning: `public` and `public/default`, which clients use by
// default, and policies that the admin API cannot remove.
static bool is_never_pruned(const struct apply_item *item) {
    static const struct {
        const struct apply_kind *kind;
        const char *name;
    } kept[] = {{&apply_tenant, "public"},
                {&apply_space, "public/default"},
                {&apply_space_policy, "allowedClusters"},
                {&apply_space_policy, "isAllowAutoUpdateSchema"},
                {&apply_space_policy, "schemaAutoUpdateCompatibilityStrategy"}};
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        if (item->kind == kept[i].kind && strcmp(item->name, kept[i].name) == 0) return true;
    }
    return false;
}

// Whether pruning removes this item of the cluster. The items cover only the namespaces of the
// file's tenants, or of all tenants if the file has a tenants section.
static bool is_pruned(struct apply *run, const struct apply_item *item) {
    if (item->twin || item->is_hidden || is_never_pruned(item)) return false;
    if (item->parent && item->parent->is_removed) return true;
    return apply_has_section(run, item->kind, item->parent);
}

static bool removal_check(struct apply *run, const struct apply_item *item) {
    const struct apply_item *holder = item->parent;
    if (item->kind == &apply_space)
        holder =
            apply_item_find(run, &run->cluster, &apply_tenant, NULL, apply_tenant_of(run, item));
    const bool blocks =
        item->kind == &apply_space
            ? !item->is_removed
            : item->kind->holds_data && (item->is_hidden || !apply_has_kind(run, item->kind));
    if (!holder || !holder->is_removed || !blocks) return true;
    if (item->twin)
        return apply_mistake_record(&run->mistake, item->twin->line,
                                    "%s: its tenant would be pruned", apply_item_title(run, item));
    return apply_mistake_record(&run->mistake, 0, "%s would be pruned, but has %s, and %s%s",
                                apply_item_title(run, holder), apply_item_title(run, item),
                                item->is_hidden ? "that is never pruned" : "the file names no ",
                                item->is_hidden ? "" : item->kind->section);
}

static bool removals_find(struct apply *run) {
    for (size_t i = 0; i < run->cluster.count; i++)
        run->cluster.all[i]->is_removed = is_pruned(run, run->cluster.all[i]);
    for (size_t i = 0; i < run->cluster.count; i++) {
        if (!removal_check(run, run->cluster.all[i])) return false;
    }
    return true;
}

static bool needs_removal(const struct apply_item *item) {
    return item->is_removed &&
           (item->kind->holds_data || !item->parent || !item->parent->is_removed);
}

// WHAT IS SET

// Fills in omitted members from the cluster's value, unless the run prunes. A topic always keeps
// what it was created with.
static rt_err omitted_members_fill(struct apply *run, struct apply_item *item, struct rt_why *why) {
    if (item->twin && (!run->flags.prunes || item->kind == &apply_topic))
        json_object_update_missing_new(item->value, json_deep_copy(item->twin->value));
    return apply_item_complete(run, item, item->kind->shape, why);
}

static bool item_compare_with_cluster(struct apply *run, struct apply_item *item) {
    const struct apply_item *twin = item->twin;
    struct rt_why why = {{0}};
    rt_err err = RT_OK;
    if (item->kind->keeps_members)
        err = omitted_members_fill(run, item, &why);
    else if (item->kind->normalize)
        item->kind->normalize(run, item);  // again, with the facts about the cluster
    item->has_new_password = item->password && !(twin && twin->password &&
                                                 broker_hash_matches(rt_bytes_of(twin->password),
                                                                     rt_bytes_of(item->password)));
    item->is_changed = twin ? !json_equal(item->value, twin->value) || item->has_new_password
                            : !item->is_hidden || is_never_pruned(item);
    if (!err && (item->is_changed || apply_binding_loses_end(run, item)) && item->kind->check)
        err = item->kind->check(run, item, &why);
    return !err || apply_mistake_record(&run->mistake, item->line, "%s: %s",
                                        apply_item_title(run, item), why.text);
}

bool apply_compare(struct apply *run) {
    if (run->flags.prunes && !removals_find(run)) return false;
    for (size_t i = 0; i < run->file.count; i++) {
        if (!item_compare_with_cluster(run, run->file.all[i])) return false;
    }
    for (size_t i = 0; i < run->file.count; i++) {
        if (run->file.all[i]->is_changed) run->file.all[i]->kind->set(run, run->file.all[i]);
    }
    for (size_t i = 0; i < run->cluster.count; i++) {
        const struct apply_item *item = run->cluster.all[i];
        if (needs_removal(item)) item->kind->remove(run, item);
    }
    return true;
}

// PRINTING

static const char *text_without_defaults(struct apply *run, const struct apply_item *item) {
    return apply_value_text(run, apply_json_keep(run, apply_item_without_defaults(run, item)));
}

static void change_print(struct apply *run, const struct apply_item *item) {
    struct rt_buf line = {0};
    const char *value = item->kind->is_list ? "{}" : text_without_defaults(run, item);
    const char *sign = item->twin ? "~" : item->line ? "+" : "-";
    rt_buf_print(&line, "%s %s", sign, apply_item_title(run, item));
    if (item->twin && !json_equal(item->value, item->twin->value))
        rt_buf_print(&line, ": %s -> %s", text_without_defaults(run, item->twin), value);
    else if (!item->twin && strcmp(value, "{}") != 0)
        rt_buf_print(&line, ": %s", value);
    if (item->has_new_password) rt_buf_print(&line, " (new password)");
    if (item->kind == &apply_user && item->line && !item->twin && !item->password)
        rt_buf_print(&line, " (no password)");
    rt_terminal_print_inline(stdout, rt_buf_bytes(&line));
    printf("\n");
    rt_buf_fini(&line);
}

size_t apply_changes_print(struct apply *run) {
    size_t count = 0;
    for (size_t i = 0; i < run->file.count + run->cluster.count; i++) {
        const struct apply_item *item =
            i < run->file.count ? run->file.all[i] : run->cluster.all[i - run->file.count];
        if (!item->is_changed && !needs_removal(item)) continue;
        change_print(run, item);
        count++;
    }
    return count;
}
