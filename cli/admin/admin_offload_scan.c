// `geminga admin namespaces scan-offloaded-ledgers`: objects in tiered storage that no topic has.
#include <inttypes.h>
#include <stdio.h>

#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/terminal.h"

#define SCAN_FORM \
    "namespaces/{namespace}/scanOffloadedLedgers?olderThanSeconds={older-than|seconds}"

struct totals {
    uint64_t objects, unknown, orphans, orphan_bytes, deleted, kept;
};

static const char *text_of(const json_t *object, const char *name) {
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "-";
}

static void object_show(const json_t *object, bool shows_all, struct totals *totals) {
    bool is_orphan = json_is_true(json_object_get(object, "isOrphan"));
    bool is_deleted = json_is_true(json_object_get(object, "isDeleted"));
    const json_t *reason = json_object_get(object, "reason");
    json_int_t size = json_integer_value(json_object_get(object, "size"));
    totals->objects++;
    totals->orphans += is_orphan;
    totals->orphan_bytes += is_orphan ? (uint64_t)size : 0;
    totals->deleted += is_deleted;
    totals->kept += is_orphan && reason;
    if (!is_orphan && !shows_all) return;
    struct rt_buf line = {0};
    rt_buf_print(&line, "%-13s %12" JSON_INTEGER_FORMAT " %s %s %s%s%s%s",
                 text_of(object, "status"), size, text_of(object, "lastModified"),
                 text_of(object, "name"), text_of(object, "managedLedgerName"),
                 is_deleted ? " (deleted)" : "", reason ? ": " : "",
                 reason ? json_string_value(reason) : "");
    rt_terminal_print_inline(stdout, rt_buf_bytes(&line));
    printf("\n");
    rt_buf_fini(&line);
}

// Returns the JSON of the next page, or NULL after printing an error.
static json_t *page_fetch(struct admin_session *session, const char *method, const char *path,
                          const char *after) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s%s", path, after ? "&after=" : "");
    if (after) broker_name_encode(rt_bytes_of(after), &text);
    rt_buf_append(&text, RT_BYTES("", 1));
    json_t *page = admin_fetch(session, method, (const char *)text.data, RT_BYTES("", 0), 0);
    rt_buf_fini(&text);
    return page;
}

int admin_scan_offloaded(struct admin_session *session, struct admin_words *words) {
    const char *form = admin_words_has(words, "older-than-metadata") ? SCAN_FORM
                           "&olderThanMetadata=true"
                                                                     : SCAN_FORM;
    struct totals totals = {0};
    struct rt_buf path = {0};
    const char *method = admin_words_has(words, "delete-orphans") ? "DELETE" : "GET";
    const json_t *object;
    size_t i;
    if (!admin_text_fill(session, form, words, &path)) return CLI_USAGE;
    json_t *page = page_fetch(session, method, (const char *)path.data, NULL);
    while (page) {
        json_array_foreach(json_object_get(page, "objects"), i, object)
            object_show(object, admin_words_has(words, "all"), &totals);
        totals.unknown += (uint64_t)json_integer_value(json_object_get(page, "unknown"));
        const char *after = json_string_value(json_object_get(page, "next"));
        if (!after) break;
        json_t *next = page_fetch(session, method, (const char *)path.data, after);
        json_decref(page);
        page = next;
    }
    rt_buf_fini(&path);
    if (!page) return CLI_FAILED;
    json_decref(page);
    printf("%" PRIu64 " objects: %" PRIu64 " orphans with %" PRIu64 " bytes, %" PRIu64
           " deleted, %" PRIu64 " unknown\n",
           totals.objects, totals.orphans, totals.orphan_bytes, totals.deleted, totals.unknown);
    return totals.kept ? CLI_FAILED : CLI_OK;
}
