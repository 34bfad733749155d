#include <assert.h>

#include "broker/service/documents/folder.h"
#include "meta/client/records.h"

enum { BATCH_MAX = 512, BATCH_LIMIT_MS = 30000 };

struct eraser {
    struct broker_folder_erasing *erasing;
    struct broker_service *service;
    struct broker_deadline deadline;
    size_t left, awaited;
    rt_err err;
    struct deletion {
        struct meta_record_op op;
        struct eraser *eraser;  // NULL: it is not under way
    } batch[BATCH_MAX];
};

static void deletion_batch_start(struct eraser *self);

static void on_record_deleted(struct meta_record_op *op, rt_err err) {
    struct deletion *deletion = rt_container_of(op, struct deletion, op);
    struct eraser *self = deletion->eraser;
    struct broker_service *service = self->service;
    deletion->eraser = NULL;
    if (!self->err && err != RT_ENOTFOUND) self->err = err;
    if (--self->awaited) return;
    if (broker_service_is_stopping(service)) self->err = RT_ECANCELED;
    if (!self->err && self->left) return deletion_batch_start(self);
    broker_deadline_stop(&self->deadline);
    self->erasing->done(self->erasing, self->err);
    rt_free(self);
    broker_service_unref(service);
}

static void on_deadline(struct broker_deadline *deadline, rt_err err) {
    struct eraser *self = rt_container_of(deadline, struct eraser, deadline);
    (void)err;
    self->err = RT_ETIMEDOUT;
    for (size_t i = 0; i < BATCH_MAX; i++) {
        if (self->batch[i].eraser) meta_record_cancel(&self->batch[i].op);
    }
}

static void deletion_batch_start(struct eraser *self) {
    broker_deadline_start(&self->deadline, self->service, BATCH_LIMIT_MS, on_deadline);
    while (self->left && self->awaited < BATCH_MAX) {
        struct deletion *deletion = &self->batch[self->awaited++];
        deletion->eraser = self;
        meta_record_delete(broker_service_records(self->service), &deletion->op,
                           rt_bytes_of(self->erasing->paths[--self->left]),
                           BROKER_FOLDER_ANY_VERSION, on_record_deleted);
    }
}

void broker_folder_erase(struct broker_folder_erasing *erasing, struct broker_service *service) {
    struct eraser *self = RT_NEW(struct eraser);
    assert(erasing->count);
    self->erasing = erasing;
    self->service = service;
    self->left = erasing->count;
    broker_service_ref(service);
    deletion_batch_start(self);
}
