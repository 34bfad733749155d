#include "broker/names/staging_topics.h"
#include "broker/service/staging_topics.h"
#include "meta/client/records.h"

enum { TIMEOUT_MS = 10000 };

struct search {
    struct broker_staging_list *list;
    struct broker_service *service;
    struct meta_record_op op;
    struct broker_deadline deadline;
    struct rt_arena arena;
};

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct search *self = rt_container_of(op, struct search, op);
    struct rt_buf full = {0};
    struct broker_name name;
    broker_deadline_stop(&self->deadline);
    for (size_t i = 0; !err && i < op->name_count; i++) {
        rt_buf_clear(&full);
        if (!broker_name_decode(op->names[i], &full) &&
            !broker_name_parse(rt_buf_bytes(&full), &name) && broker_name_is_staging(&name))
            self->list->found(self->list, &name);
    }
    self->list->done(self->list, err == RT_ENOTFOUND ? RT_OK : err);
    broker_service_unref(self->service);
    rt_buf_fini(&full);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;
    meta_record_cancel(&rt_container_of(deadline, struct search, deadline)->op);
}

void broker_staging_list_start(struct broker_staging_list *list, struct broker_service *service) {
    struct search *self = RT_NEW(struct search);
    self->list = list;
    self->service = service;
    broker_service_ref(service);
    broker_deadline_start(&self->deadline, service, TIMEOUT_MS, on_deadline);
    meta_record_list(broker_service_records(service), &self->op,
                     RT_BYTES_LITERAL(BROKER_HALF_LIST_PATH), &self->arena, NULL, on_topics_listed);
}
