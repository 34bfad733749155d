#include "broker/listeners/kafka/security/acl_search.h"

#include <stdlib.h>

#include "broker/listeners/kafka/core/memory.h"
#include "broker/service/manage/table_edits.h"
#include "proto/kafka/errors.h"

enum {
    COMPARISONS_PER_STEP = 10000,
    MATCH_BYTES = 512  // of a match and its part of the response, without texts
};

// Returns false if the request has no memory for more.
static bool acl_add_if_match(struct kafka_request *request, struct kafka_acl acl, json_t *grant) {
    struct kafka_acl_search *self = request->state;
    struct rt_arena *arena = &request->arena;
    for (size_t i = 0; i < self->filter_count; i++) {
        if (!kafka_acl_matches(&acl, &self->filters[i])) continue;
        size_t count = self->found.size / sizeof(struct kafka_acl_match);
        if (kafka_request_grow_memory(request, (count + 1) * MATCH_BYTES)) return false;
        acl.name = rt_arena_copy(arena, acl.name);
        acl.principal = rt_arena_copy(arena, acl.principal);
        acl.host = rt_arena_copy(arena, acl.host);
        const struct kafka_acl_match match = {acl, i, !grant, grant};
        rt_buf_append(&self->found, RT_BYTES(&match, sizeof(match)));
    }
    return true;
}

static void search_fail(struct kafka_request *request, const char *why) {
    const struct kafka_acl_search *self = request->state;
    self->done(request, &(struct kafka_security_result){.error = PROTO_KAFKA_REQUEST_TIMED_OUT,
                                                        .message = rt_bytes_of(why)});
}

static const char too_many[] = "The broker has no memory for so many ACLs now: narrow the filter";

static int matches_compare(const void *left, const void *right) {
    const struct kafka_acl_match *a = left, *b = right;
    if (a->filter != b->filter) return a->filter < b->filter ? -1 : 1;
    return kafka_acls_compare(&a->acl, &b->acl);
}

// Sorts the matches and merges duplicates, since a rule and a grant may stand for the same ACL.
static void search_end(struct kafka_request *request) {
    struct kafka_acl_search *self = request->state;
    struct kafka_acl_match *all = self->matches = (void *)self->found.data;
    size_t count = self->found.size / sizeof(*all);
    if (count) qsort(all, count, sizeof(*all), matches_compare);
    for (size_t i = 0; i < count; i++) {
        if (!self->count || matches_compare(&all[self->count - 1], &all[i]) != 0)
            all[self->count++] = all[i];
        all[self->count - 1].is_rule |= all[i].is_rule;
        if (all[i].grant) all[self->count - 1].grant = all[i].grant;
    }
    self->done(request, &(struct kafka_security_result){0});
}

static rt_err next_entry(const struct kafka_request *request, struct rt_bytes after,
                         const struct broker_entry **entry) {
    const struct kafka_acl_search *self = request->state;
    const struct broker_table *table;
    rt_err err = broker_tables_get(broker_service_tables(request->server->service),
                                   BROKER_TABLE_RULES, rt_bytes_of(request->conn->space), &table);
    if (err) return err;
    if (self->filter_count != 1 || !self->filters->principal.data)
        return broker_table_next(table, after, entry);
    return after.size ? RT_ENOTFOUND : broker_table_find(table, self->filters->principal, entry);
}

static void rules_search(struct kafka_request *request) {
    struct kafka_acl_search *self = request->state;
    struct rt_bytes after = self->after;
    for (size_t work = 0; work < COMPARISONS_PER_STEP;) {
        const struct broker_entry *entry;
        rt_err err = next_entry(request, after, &entry);
        if (err == RT_ENOTFOUND) return search_end(request);
        if (err) return search_fail(request, "The rules of the namespace cannot be read");
        const struct broker_rules *rules = entry->value;
        const struct broker_rule_list *acls = &rules->of[BROKER_RULE_KAFKA];
        for (size_t i = 0; i < acls->count; i++) {
            if (!acl_add_if_match(request, kafka_acl_of_rule(entry->key, &acls->items[i].acl),
                                  NULL))
                return search_fail(request, too_many);
        }
        after = entry->key;
        work += 1 + acls->count * self->filter_count;
    }
    self->after = rt_arena_copy(&request->arena, after);
    kafka_request_yield(request, rules_search);
}

static void grants_search(struct kafka_request *request) {
    struct kafka_acl_search *self = request->state;
    for (size_t work = 0; work < COMPARISONS_PER_STEP; work += 1 + self->filter_count) {
        struct kafka_acl acl;
        json_t *grant = json_array_get(self->grants, self->next_grant++);
        if (!grant) return rules_search(request);
        if (kafka_acl_of_grant(grant, &request->arena, &acl) &&
            !acl_add_if_match(request, acl, grant))
            return search_fail(request, too_many);
    }
    kafka_request_yield(request, grants_search);
}

static void on_grants_listed(struct kafka_request *request,
                             const struct kafka_security_result *result) {
    struct kafka_acl_search *self = request->state;
    if (result->error) return self->done(request, result);
    self->grants = json_incref(result->value);
    grants_search(request);
}

static void on_rules_refreshed(struct kafka_request *request,
                               const struct kafka_security_result *result) {
    const struct kafka_acl_search *self = request->state;
    if (result->error) return self->done(request, result);
    kafka_security_manage_start(request, BROKER_MANAGE_LIST_GRANTS, NULL, on_grants_listed);
}

// First makes an empty edit of the rules, which brings this broker up to date with edits made at
// other brokers.
void kafka_acl_search_start(struct kafka_request *request) {
    kafka_security_manage_start(request, BROKER_MANAGE_EDIT_RULES, json_array(),
                                on_rules_refreshed);
}

void kafka_acl_search_fini(struct kafka_acl_search *search) {
    rt_buf_fini(&search->found);
    json_decref(search->grants);
}
