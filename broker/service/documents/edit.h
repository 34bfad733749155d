// Changes a listener's document of a namespace. Nothing here checks a permission.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_DOCUMENTS_EDIT_H
#define GEMINGA_BROKER_SERVICE_DOCUMENTS_EDIT_H

#include "broker/service/manage/errors.h"
#include "broker/service/service.h"
#include "runtime/json/json.h"

enum { BROKER_DOCUMENT_BYTES_MAX = 256 << 10 };

struct broker_document_edit {
    // Changes the stored object, or an empty one if there is none. Runs again if another edit came
    // in between.
    rt_err (*change)(struct broker_document_edit *edit, json_t *document, struct rt_why *why);
    // Called once in a later turn. After a time-out the change may have been made.
    void (*done)(struct broker_document_edit *edit, enum broker_manage_error error,
                 const char *why);
    struct document_editor *editor;  // private; zeroed at first
};
// `space` is a valid "tenant/namespace". The texts are copied.
void broker_document_edit_start(struct broker_document_edit *edit, struct broker_service *service,
                                const char *name, const char *space);
// Nothing is called any more, and the struct may be freed. Harmless if no edit is under way.
void broker_document_edit_abandon(struct broker_document_edit *edit);

#endif
