// The definitions of a broker: its kinds, notes from any loop, and what it reports.
#include <assert.h>
#include <string.h>

#include "broker/auth/tables/tables.h"
#include "broker/service/definitions/kinds.h"
#include "broker/service/definitions/state.h"
#include "broker/service/manage/management.h"
#include "broker/service/manage/table_edits.h"

static struct broker_definitions *definitions_of(const struct broker_service *service) {
    return service->management->definitions;
}

// KINDS

void broker_definitions_register(struct broker_service *service,
                                 const struct broker_definition_kind *kind, void *context) {
    struct broker_definitions *self = service->management ? definitions_of(service) : NULL;
    if (!self) return;  // a test without a whole broker
    assert(self->kind_count < DEFINITIONS_KINDS_MAX && !self->survey);
    self->kinds[self->kind_count++] = (struct registered_kind){kind, context};
}

json_t *broker_definitions_kinds(const struct broker_service *service) {
    const struct broker_definitions *self = definitions_of(service);
    json_t *kinds = json_object();
    for (size_t i = 0; i < self->kind_count; i++)
        json_object_set_new(kinds, self->kinds[i].kind->name,
                            json_boolean(self->kinds[i].kind->is_optional));
    return kinds;
}

// NOTES

struct note {
    struct rt_task task;
    struct broker_service *caller;
    const char *kind, *key;
    struct rt_bytes space;
    bool is_explicit;
    struct rt_arena arena;
};

static void change_notify_namespace(struct broker_service *service, struct rt_bytes name,
                                    const char *kind, const char *key, bool is_explicit) {
    struct definitions_space *space = definitions_space_find(definitions_of(service), name);
    if (space) definitions_space_notify(space, kind, key, is_explicit);
}

static void on_change_returned(struct rt_task *task) {
    struct note *note = rt_container_of(task, struct note, task);
    struct broker_service *caller = note->caller;
    rt_arena_fini(&note->arena);
    rt_free(note);
    broker_service_unref(caller);
}

static void on_change_posted(struct rt_task *task) {
    struct note *note = rt_container_of(task, struct note, task);
    change_notify_namespace(note->caller, note->space, note->kind, note->key, note->is_explicit);
    rt_task_init(task, on_change_returned, "definitions.note_returned");
    rt_post(note->caller->loop, task);
}

void broker_definitions_notify(struct broker_service *service, struct rt_bytes space,
                               const char *kind, const char *key, bool is_explicit) {
    if (!service->management || !definitions_of(service)) return;
    if (!service->index) return change_notify_namespace(service, space, kind, key, is_explicit);
    struct note *note = RT_NEW(struct note);
    note->caller = service;
    note->space = rt_arena_copy(&note->arena, space);
    note->kind = rt_arena_text(&note->arena, rt_bytes_of(kind));
    note->key = rt_arena_text(&note->arena, rt_bytes_of(key));
    note->is_explicit = is_explicit;
    broker_service_ref(service);
    rt_task_init(&note->task, on_change_posted, "definitions.note");
    rt_post(service->all[0]->loop, &note->task);
}

// REPORTS

static struct definitions_space *namespaces_of(const struct broker_service *service) {
    return service && service->management && definitions_of(service)
               ? definitions_of(service)->spaces
               : NULL;
}

bool broker_definitions_are_comparing(const struct broker_service *service) {
    const struct definitions_space *at = namespaces_of(service);
    while (at && !definitions_peers_are_comparing(at)) at = at->hh.next;
    return at != NULL;
}

// The keeper of the first replicated namespace reports the users, so that they count once.
static void unreplicated_users_report(const struct broker_definitions *self,
                                      struct broker_gap_report *report) {
    const struct definitions_space *first = NULL;
    const struct broker_table *users = NULL;
    for (const struct definitions_space *at = self->spaces; at; at = at->hh.next) {
        if (!json_array_size(at->clusters)) continue;
        if (definitions_kind_travels(at, &definitions_of_users)) return;
        if (!first || strcmp(at->name, first->name) < 0) first = at;
    }
    if (!first || !first->is_keeper ||
        broker_tables_get(broker_service_tables(self->service), BROKER_TABLE_USERS,
                          RT_BYTES_LITERAL(""), &users))
        return;
    const struct broker_gap gap = {.kind = BROKER_GAP_USER, .count = broker_table_count(users)};
    if (gap.count) report->add(report, &gap);
}

static void replication_gaps_report(struct broker_gap_source *source,
                                    struct broker_gap_report *report) {
    const struct broker_definitions *self =
        rt_container_of(source, struct broker_definitions, gaps);
    for (const struct definitions_space *at = self->spaces; at; at = at->hh.next) {
        if (!at->is_keeper) continue;
        if (definitions_are_inherited(at))
            definitions_gap_add(at, report, BROKER_GAP_DEFINITION,
                                "AMQP's queues and Kafka's groups, which stay local until "
                                "'namespaces set-replicated-definitions' is run",
                                1);
        definitions_workers_report_gaps(at, report);
        definitions_peers_report_gaps(at, report);
    }
    unreplicated_users_report(self, report);
}

// OPENING AND CLOSING

void broker_definitions_open(struct broker_service *first) {
    static const struct broker_definition_kind *const kinds[] = {
        &definitions_of_topics,     &definitions_of_deletions, &definitions_of_subscriptions,
        &definitions_of_namespaces, &definitions_of_grants,    &definitions_of_users,
        &definitions_of_rules,      &definitions_of_owners};
    struct broker_definitions *self = RT_NEW(struct broker_definitions);
    self->service = first;
    self->clusters = json_object();
    self->gaps.tell = replication_gaps_report;
    for (; self->kind_count < sizeof(kinds) / sizeof(kinds[0]); self->kind_count++)
        self->kinds[self->kind_count].kind = kinds[self->kind_count];
    first->management->definitions = self;
    first->management->note = broker_definitions_notify;
    first->management->withdraw = definitions_withdraw;
}

void broker_definitions_start(struct broker_definitions *self) {
    rt_list_push_back(broker_service_gap_sources(self->service), &self->gaps.link);
    definitions_survey_start(self);
}

void broker_definitions_stop(struct broker_definitions *self) {
    if (!self || !self->survey) return;
    rt_list_remove(&self->gaps.link);
    definitions_survey_stop(self);
}

void broker_definitions_free(struct broker_definitions *self) {
    if (!self) return;
    assert(!self->survey && !self->spaces);
    json_decref(self->clusters);
    rt_free(self);
}
