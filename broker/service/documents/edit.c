#include "broker/service/documents/edit.h"

#include "broker/service/documents/snapshot.h"
#include "broker/service/manage/steps.h"

struct document_editor {
    struct broker_document_edit *edit;
    bool is_abandoned;
    struct broker_steps steps;
    struct rt_arena arena;
};

static void editor_end(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    struct document_editor *self = rt_container_of(steps, struct document_editor, steps);
    struct broker_service *service = steps->service;
    if (!self->is_abandoned) {
        self->edit->editor = NULL;
        self->edit->done(self->edit, error, why);
    }
    rt_arena_fini(&self->arena);
    rt_free(self);
    broker_service_unref(service);
}

static void on_written(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    editor_end(steps, BROKER_MANAGE_OK, "");
}

static bool document_change(struct broker_steps *steps, json_t *document) {
    struct document_editor *self = rt_container_of(steps, struct document_editor, steps);
    struct rt_why why = {{0}};
    rt_err err = self->is_abandoned ? RT_ECANCELED : self->edit->change(self->edit, document, &why);
    if (!err && json_dumpb(document, NULL, 0, JSON_COMPACT) > BROKER_DOCUMENT_BYTES_MAX)
        err = rt_why_set(&why, RT_ETOOBIG, "The namespace's record would have more than %d bytes",
                         BROKER_DOCUMENT_BYTES_MAX);
    if (err) editor_end(steps, BROKER_MANAGE_INVALID, why.text);
    return !err;
}

void broker_document_edit_start(struct broker_document_edit *edit, struct broker_service *service,
                                const char *name, const char *space) {
    struct document_editor *self = edit->editor = RT_NEW(struct document_editor);
    self->edit = edit;
    self->steps = (struct broker_steps){
        .service = service,
        .arena = &self->arena,
        .is_stopping = &self->is_abandoned,
        .refused = editor_end,
        .path = rt_arena_print(&self->arena, BROKER_DOCUMENTS_PATH "/%s/%s", space, name)};
    broker_service_ref(service);
    broker_steps_update(&self->steps, document_change, true, on_written);
}

void broker_document_edit_abandon(struct broker_document_edit *edit) {
    struct document_editor *self = edit->editor;
    if (!self) return;
    edit->editor = NULL;
    self->is_abandoned = true;
    broker_steps_cancel(&self->steps);
}
