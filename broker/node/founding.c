#include "broker/node/founding.h"

#include <stdio.h>
#include <string.h>

#include "broker/coordinators/transactions/assignment.h"
#include "broker/service/first_records.h"
#include "runtime/log.h"

#define RELEASE_PATH "/admin/geminga-founded"

enum { RECORDS = 8, PATH_SIZE = 320 };

static const struct {
    const char *path, *value;  // %s is the name of the cluster
} founded[RECORDS] = {
    {"/admin/clusters/global", "{}"},
    {"/admin/policies/public", BROKER_FIRST_TENANT},
    {"/admin/policies/public/default", BROKER_FIRST_NAMESPACE},
    {"/admin/policies/pulsar", BROKER_FIRST_TENANT},
    {"/admin/policies/pulsar/system", BROKER_FIRST_NAMESPACE},
    {TXN_ASSIGNMENT_PATH, TXN_ASSIGNMENT_RECORD},
    {RELEASE_PATH, "0.5"},
    {"/admin/clusters/%s", "{}"},
};

static void record_create(struct broker_founding *founding);

static void founding_end(struct broker_founding *founding, rt_err err, const char *what) {
    founding->is_busy = false;
    rt_arena_fini(&founding->arena);
    founding->done(founding, err, what);
}

static void on_record_created(struct meta_record_op *op, rt_err err) {
    struct broker_founding *founding = rt_container_of(op, struct broker_founding, op);
    if (err == RT_ENOTFOUND)
        return founding_end(
            founding, err,
            "create the path of metadataStoreUrl or configurationMetadataStoreUrl with "
            "'geminga zk create PATH'; writing the metadata of the cluster");
    if (err && err != RT_EEXIST)
        return founding_end(founding, err, "writing the metadata of the cluster");
    founding->count++;
    record_create(founding);
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"  // the formats are in the table above
static void record_create(struct broker_founding *founding) {
    char path[PATH_SIZE];
    struct rt_buf value = {0};
    if (founding->count == RECORDS) return founding_end(founding, RT_OK, NULL);
    snprintf(path, sizeof(path), founded[founding->count].path, founding->config->cluster);
    rt_buf_print(&value, founded[founding->count].value, founding->config->cluster);
    meta_record_create(founding->records, &founding->op, rt_bytes_of(path), rt_buf_bytes(&value),
                       on_record_created);
    rt_buf_fini(&value);
}
#pragma GCC diagnostic pop

// If the release record is missing or unreadable, the cluster may have been upgraded, so this warns
// of changed defaults.
static void on_release_read(struct meta_record_op *op, rt_err err) {
    struct broker_founding *founding = rt_container_of(op, struct broker_founding, op);
    const char *line = (const char *)founding->config->process.changed_defaults->data;
    for (; err && *line; line = strchr(line, '\n') + 1)
        rt_log_warn("config", "%.*s (changed default)", (int)strcspn(line, "\n"), line);
    founding_end(founding, RT_OK, NULL);
}

// The cluster's own record is written last. So if it exists, all other records were written too,
// and any that an operator has since deleted are not recreated.
static void on_cluster_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_founding *founding = rt_container_of(op, struct broker_founding, op);
    if (err && err != RT_ENOTFOUND)
        return founding_end(founding, err, "reading the metadata of the cluster");
    const struct rt_buf *changes = founding->config->process.changed_defaults;
    if (err) return record_create(founding);
    if (!changes || !changes->size) return founding_end(founding, RT_OK, NULL);
    meta_record_stat(founding->records, op, RT_BYTES_LITERAL(RELEASE_PATH), on_release_read);
}

static void on_store_guard_done(struct broker_store_guard *guard, rt_err err) {
    struct broker_founding *founding = rt_container_of(guard, struct broker_founding, guard);
    founding->is_guarded = true;
    if (err) return founding_end(founding, err, guard->why.text);
    const char *path =
        rt_arena_print(&founding->arena, "/admin/clusters/%s", founding->config->cluster);
    meta_record_read(founding->records, &founding->op, rt_bytes_of(path), &founding->arena, NULL,
                     on_cluster_record_read);
}

void broker_founding_begin(struct broker_founding *founding) {
    founding->is_busy = true;
    founding->guard = (struct broker_store_guard){
        .records = founding->records, .config = founding->config, .done = on_store_guard_done};
    broker_store_guard_begin(&founding->guard);
}

bool broker_founding_cancel(struct broker_founding *founding) {
    if (!founding->is_busy) return false;
    if (founding->is_guarded)
        meta_record_cancel(&founding->op);
    else
        broker_store_guard_cancel(&founding->guard);
    return true;
}
