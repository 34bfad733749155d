#include "broker/service/documents/edit.h"

#include "broker/service/documents/snapshot.h"
#include "broker/service/manage/steps.h"

struct document_editor {
    struct broker_steps steps;
    struct broker_document_edit *edit;
    struct rt_arena arena;
};

static void editor_end(struct broker_steps *steps, enum broker_manage_error error,
                       const char *why) {
    struct document_editor *self = rt_container_of(steps, struct document_editor, steps);
    self->edit->editor = NULL;
    self->edit->done(self->edit, error, why);
    broker_steps_end(steps);
}

static void on_document_written(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    editor_end(steps, BROKER_MANAGE_OK, "");
}

static bool document_change(struct broker_steps *steps, json_t *document) {
    struct document_editor *self = rt_container_of(steps, struct document_editor, steps);
    struct rt_why why = {{0}};
    rt_err err = self->edit->change(self->edit, document, &why);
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
    broker_steps_open(&self->steps, service, &self->arena, NULL);
    self->steps.refused = editor_end;
    self->steps.path = rt_arena_print(&self->arena, BROKER_DOCUMENTS_PATH "/%s/%s", space, name);
    broker_steps_update(&self->steps, document_change, true, on_document_written);
}

void broker_document_edit_abandon(struct broker_document_edit *edit) {
    if (edit->editor) broker_steps_end(&edit->editor->steps);
    edit->editor = NULL;
}
