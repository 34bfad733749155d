// Lets a cluster that is taken for a copy replace its original (broker/storage/offload/custody.h),
// and shows how far a restored one has copied its backup.
#include "broker/storage/offload/custody.h"

#include "broker/http/region/region.h"
#include "broker/storage/backup/restored.h"

static bool adopt(struct admin_call *call, json_t *record) {
    struct rt_why why;
    if (!offload_custody_adopt(call->site->topics->storage->offload, record,
                               admin_query_is_true(call, "force", false), &why))
        return true;
    admin_refuse(call, 409, "Not adopted: %s", why.text);
    return false;
}

// A cluster without a record may still meet the claim of its original, so it gets an epoch, too.
static void post_adopt(struct admin_call *call) {
    if (admin_query_is_true(call, "force", false)) call->audit_detail = "forced";
    if (admin_path(call, OFFLOAD_CUSTODY_PATH)) admin_update_or_create(call, adopt, admin_finish);
}

static void progress_read(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, "This cluster was not made by geminga restore");
    json_t *record = admin_record(call);
    if (record) admin_reply_json(call, record);
}

static void get_progress(struct admin_call *call) {
    if (admin_path(call, BACKUP_RESTORED_PATH)) admin_read(call, progress_read);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/restore/progress", ADMIN_SUPERUSER, get_progress,
     .help = "Get how far a restored cluster has copied its backup to the bookies"},
    {"POST", "/admin/v2/restore/adopt", ADMIN_SUPERUSER, post_adopt,
     .help = "Let this copy of a cluster delete objects, replicate and take backups"},
};
const struct admin_table admin_custody = ADMIN_TABLE(routes);
