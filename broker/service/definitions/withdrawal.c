// Withdraws a replicated permission from a user that another cluster has removed. That cluster may
// since have granted it to a new user of that name, in a record that has arrived or is on its way.
// So the withdrawal gets the lowest version that still replaces the known record, and the keeper
// applies it.
#include <string.h>

#include "broker/service/definitions/state.h"
#include "broker/service/manage/management.h"

static bool has_worker(const struct definitions_space *space, const char *kind) {
    for (size_t i = 0; i < space->all->kind_count; i++) {
        const struct broker_definition_kind *row = space->all->kinds[i].kind;
        if (strcmp(row->name, kind) == 0) return definitions_kind_is_active(space, row);
    }
    return false;
}

static void definition_replace_locally(struct definitions_space *space,
                                       const struct broker_definition *stored, json_t *rest) {
    struct definitions_write *write = definitions_write_new(&space->table);
    struct broker_definition record;
    broker_definition_copy(&record, stored);
    broker_definition_change(&record, rest ? BROKER_DEFINITION_SET : BROKER_DEFINITION_REMOVED,
                             rest, definitions_cluster(space),
                             definitions_now_ms(space->all->service));
    record.version = stored->version + 1;
    record.here.is_pending = true;
    definitions_write_record(write, &record);
    broker_definition_fini(&record);
    definitions_write_start(write, NULL, NULL);
}

rt_err definitions_withdraw(struct broker_service *service,
                            const struct broker_withdrawal *withdrawal) {
    const struct broker_definitions *all = service->management->definitions;
    struct definitions_space *space = definitions_space_find(all, rt_bytes_of(withdrawal->space));
    if (!space) return definitions_survey_has_read(all, withdrawal->space) ? RT_OK : RT_EAGAIN;
    if (!space->table.is_loaded || !space->regions.region.is_known) return RT_EAGAIN;
    const struct broker_definition *stored =
        definitions_find(&space->table, withdrawal->kind, withdrawal->key);
    if (!stored || !has_worker(space, withdrawal->kind)) return RT_OK;
    if (stored->here.is_pending) return RT_EAGAIN;
    if (!stored->value || stored->digest == broker_definition_digest(withdrawal->rest))
        return RT_OK;
    if (stored->changed_ms >= withdrawal->removal_ms &&
        strcmp(stored->origin, definitions_cluster(space)) != 0)
        return RT_EEXIST;
    definition_replace_locally(space, stored, withdrawal->rest);
    return RT_EAGAIN;
}
