// GET /admin/v2/bookies/status: all bookies with their state and free disk space, and the ledgers
// that lack copies or are in too few racks.
#include "bookie/client/autorecovery/marks.h"
#include "bookie/client/registry.h"
#include "broker/http/call/call.h"
#include "broker/http/call/fields.h"
#include "proto/bookkeeper/features.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "proto/bookkeeper/underreplication.h"
#include "runtime/machine.h"
#include "runtime/random.h"

enum { TIMEOUT_MS = 4000, LEDGERS_MAX = 100 };  // LEDGERS_MAX: ids in the answer; all are counted

struct bookie {
    struct status *status;
    struct bookies_op op;
    struct meta_record_op registration;
    struct rt_bytes path;  // of the registration
    json_t *json;
};

struct status {
    struct admin_call call;
    struct bookie *bookies;
    json_t *list, *ledgers;
    size_t left, marked;
    struct mark_scan scan;
    struct meta_record_op rack_check;
    uint64_t in_few_racks;
    struct rt_random random;
    bool is_late;
    bool is_scanned;  // all marks were found
    bool is_rack_check_unknown;
    struct rt_timer timeout;
};

static struct ledger_access *ledger_access_of(const struct status *self) {
    return &self->call.site->topics->storage->access;
}

static void query_end(struct status *self) {
    if (--self->left) return;
    rt_timer_cancel(&self->timeout);
    mark_scan_fini(&self->scan);
    json_t *out =
        json_pack("{s:o, s:o}", "bookies", self->list, "underReplicatedLedgers", self->ledgers);
    // The member is left out if the number is not known.
    if (self->is_scanned) field_int(out, "underReplicatedCount", self->marked);
    if (self->in_few_racks) field_int(out, "ledgersInTooFewRacks", self->in_few_racks);
    if (self->is_rack_check_unknown) field_bool(out, "isRackCheckUnknown", true);
    admin_reply_json(&self->call, out);
}

// LEDGERS THAT LACK COPIES

static void on_underreplicated_ledger(struct mark_scan *scan, int64_t ledger) {
    struct status *self = rt_container_of(scan, struct status, scan);
    if (self->marked++ < LEDGERS_MAX) json_array_append_new(self->ledgers, json_integer(ledger));
}

static void on_underreplicated_scan_done(struct mark_scan *scan, rt_err err) {
    struct status *self = rt_container_of(scan, struct status, scan);
    self->is_scanned = !err || err == RT_ENOTFOUND;
    query_end(self);
}

static void underreplicated_scan_start(struct status *self) {
    mark_scan_init(&self->scan, ledger_access_of(self)->records,
                   broker_config_ledgers(self->call.site->config), &self->random);
    self->scan.found = on_underreplicated_ledger;
    self->scan.done = on_underreplicated_scan_done;
    mark_scan_start(&self->scan);
}

// RACKS

static void on_rack_check_read(struct meta_record_op *op, rt_err err) {
    struct status *self = rt_container_of(op, struct status, rack_check);
    const struct proto_rack_check check =
        err ? (struct proto_rack_check){0} : proto_rack_check_decode(op->data);
    const uint64_t now_ns = rt_machine_wall_ns(rt_loop_machine(ledger_access_of(self)->loop));
    if (check.ledgers > 0 && check.valid_to_ms > (int64_t)(now_ns / RT_NS_PER_MS))
        self->in_few_racks = (uint64_t)check.ledgers;
    self->is_rack_check_unknown = err && err != RT_ENOTFOUND;
    query_end(self);
}

static void rack_check_read(struct status *self) {
    const char *path =
        rt_arena_print(self->call.arena, "%s" PROTO_RACK_CHECK_PATH, ledger_access_of(self)->root);
    self->left++;
    meta_record_read(ledger_access_of(self)->records, &self->rack_check, rt_bytes_of(path),
                     self->call.arena, NULL, on_rack_check_read);
}

// DISKS AND DOUBT

static void registration_parse(struct bookie *bookie, struct rt_bytes data) {
    struct proto_bookie_info info;
    if (!data.size || proto_bookie_info_decode(data, bookie->status->call.arena, &info))
        info = (struct proto_bookie_info){0};
    field_bool(bookie->json, "inDoubt", proto_bookie_info_has(&info, PROTO_BOOKIE_IN_DOUBT));
    for (size_t i = 0; i < info.property_count; i++) {
        if (rt_bytes_equal(info.properties[i].key, RT_BYTES_LITERAL(PROTO_BOOKIE_OPEN_PORTS)))
            field_text(bookie->json, "openPorts", info.properties[i].value);
        if (rt_bytes_equal(info.properties[i].key, RT_BYTES_LITERAL(PROTO_BOOKIE_CERTIFICATE_END)))
            field_text(bookie->json, "certificateEnd", info.properties[i].value);
        if (rt_bytes_equal(info.properties[i].key, RT_BYTES_LITERAL(PROTO_BOOKIE_SHORT_OF)))
            field_text(bookie->json, "shortOf", info.properties[i].value);
    }
}

static void on_registration_read(struct meta_record_op *op, rt_err err) {
    struct bookie *bookie = rt_container_of(op, struct bookie, registration);
    if (err)
        field_text(bookie->json, "fault", RT_BYTES_LITERAL("its registration cannot be read"));
    else
        registration_parse(bookie, op->data);
    query_end(bookie->status);
}

// Handles a bookie's reply about its disks. A bookie that is in doubt reports no disks until its
// registration shows that state. So the registration is read after the reply; the cached registry
// may be out of date.
static void on_disk_info_reply(struct bookies_op *op, enum bookies_result result,
                               const struct bookies_answer *answer) {
    struct bookie *bookie = rt_container_of(op, struct bookie, op);
    struct status *self = bookie->status;
    if (result == BOOKIES_OK && answer->total_bytes == 0) {
        json_object_set_new(bookie->json, "inDoubt", json_true());
    } else if (result == BOOKIES_OK) {
        field_int(bookie->json, "totalBytes", (uint64_t)answer->total_bytes);
        field_int(bookie->json, "freeBytes", (uint64_t)answer->free_bytes);
        if (self->is_late) return on_registration_read(&bookie->registration, RT_ETIMEDOUT);
        return meta_record_follow(ledger_access_of(self)->records, &bookie->registration,
                                  bookie->path, self->call.arena, NULL, on_registration_read);
    } else {
        field_text(bookie->json, "fault", rt_bytes_of(bookies_result_text(result)));
    }
    query_end(self);
}

// A bookie that is not registered is stopped, or has lost its session.
static void bookie_query(struct status *self, struct bookie *bookie, const char *id) {
    const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    const struct bookie_registration *found =
        bookie_registry_find(ledger_access_of(self)->registry, rt_bytes_of(id));
    bookie->status = self;
    bookie->json = json_object();
    json_array_append_new(self->list, bookie->json);
    field_text(bookie->json, "bookieId", rt_bytes_of(id));
    field_text(bookie->json, "state",
               rt_bytes_of(!found             ? "absent"
                           : found->read_only ? "readOnly"
                                              : "writable"));
    if (!found) return;
    field_text(bookie->json, "address", rt_bytes_of(found->address));
    bookie->path = rt_bytes_of(rt_arena_print(self->call.arena, "%s/available/%s%s",
                                              ledger_access_of(self)->root,
                                              found->read_only ? "readonly/" : "", id));
    self->left++;
    bookies_send(ledger_access_of(self)->bookies, &bookie->op, rt_bytes_of(id), &request,
                 on_disk_info_reply);
}

static void on_timeout(struct rt_timer *timer) {
    struct status *self = rt_container_of(timer, struct status, timeout);
    meta_record_cancel(&self->scan.op);
    meta_record_cancel(&self->rack_check);
    self->is_late = true;
    for (size_t i = 0; i < json_array_size(self->list); i++) {
        bookies_cancel(ledger_access_of(self)->bookies, &self->bookies[i].op);
        meta_record_cancel(&self->bookies[i].registration);
    }
}

static void on_bookies_listed(struct admin_call *call, rt_err err) {
    struct status *self = rt_container_of(call, struct status, call);
    const json_t *name;
    size_t i = 0;
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    json_t *names = err ? json_array() : admin_names(call);
    self->bookies = rt_arena_zero(call->arena, json_array_size(names) + 1, sizeof(struct bookie));
    self->list = json_array();
    self->ledgers = json_array();
    self->left = 1;
    rt_timer_init(&self->timeout, rt_http_loop(call->http), on_timeout, "admin.bookie_status");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    json_array_foreach(names, i, name) bookie_query(
        self, &self->bookies[i], rt_arena_text(call->arena, rt_bytes_of(json_string_value(name))));
    json_decref(names);
    rack_check_read(self);
    underreplicated_scan_start(self);
}

static void get_status(struct admin_call *call) {
    struct status *self = rt_container_of(call, struct status, call);
    rt_random_seed(&self->random, 1);  // the order of the scan does not matter here
    if (admin_path_set(call, "%s/cookies", broker_config_ledgers(call->site->config)))
        admin_list(call, on_bookies_listed);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/bookies/status", ADMIN_SUPERUSER, get_status,
     .call_size = sizeof(struct status),
     .help = "Get state and free disk space of all bookies, and the ledgers that lack copies"},
};
const struct admin_table admin_bookie_status = ADMIN_TABLE(routes);
