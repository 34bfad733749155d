#include "broker/service/reach/reports.h"

#include "broker/service/rpc/brokers.h"

#define FOLDER "/loadbalance/geminga-reach"

static struct meta_records *records_of(const struct reach_reports *self) {
    return broker_service_records(self->peers->service);
}

// THE FORMAT

struct reach_report reach_report_of(const struct reach_peer *peer) {
    return (struct reach_report){
        .id = peer->id,
        .unreachable = json_object_get(peer->record, "unreachable"),
        .lacks_bookies = json_is_true(json_object_get(peer->record, "lacksBookies")),
        .is_aside = json_is_true(json_object_get(peer->record, "steppedAside")),
        .silent_bookies =
            (unsigned)json_integer_value(json_object_get(peer->record, "silentBookies"))};
}

void reach_reports_write(struct reach_reports *self, const struct reach_report *own) {
    struct rt_buf name = {0}, text = {0};
    broker_remote_own_name(self->peers->service, &name);
    json_t *record = json_pack(
        "{s:o, s:s, s:o, s:b, s:I, s:b, s:I}", "name", rt_json_text(rt_buf_bytes(&name)), "webUrl",
        self->web_url, "unreachable",
        own->unreachable ? json_deep_copy(own->unreachable) : json_array(), "lacksBookies",
        own->lacks_bookies, "silentBookies", (json_int_t)own->silent_bookies, "steppedAside",
        own->is_aside, "beat", (json_int_t)self->beat++);
    rt_json_print(record, &text);
    broker_claim_make(&self->claim, rt_buf_bytes(&text));
    json_decref(record);
    rt_buf_fini(&name);
    rt_buf_fini(&text);
}

// READING: the list, then one record after the other, all with the same watch.

// A record that is seen for the first time may be that of a dead broker, so it is no sign of life.
static void record_apply(struct reach_peer *peer, const struct meta_record_op *read) {
    bool is_known = peer->record && peer->made_zxid == read->made_zxid;
    peer->is_listed = true;
    if (is_known && peer->version == read->version) return;
    json_decref(peer->record);
    peer->record = NULL;
    RT_IGNORE(rt_json_parse(read->data, &peer->record, NULL));  // invalid: it has no report
    peer->made_zxid = read->made_zxid;
    peer->version = read->version;
    if (!is_known) peer->probe.ticks = 0;  // the silence was that of a former process
    peer->record_ticks = is_known ? 0 : REACH_SILENT_TICKS + 1;
}

static void unlisted_peer_records_drop(const struct reach_reports *self) {
    for (struct reach_peer *peer = self->peers->items; peer; peer = peer->hh.next) {
        if (peer->is_listed || !peer->record) continue;
        json_decref(peer->record);
        peer->record = NULL;
        peer->record_ticks = 0;
    }
}

static void claim_close(struct reach_reports *self);

// Returns whether the reading goes on. An error is no evidence that a broker has gone.
static bool step_end(struct reach_reports *self, rt_err err) {
    bool is_answered = !err || err == RT_ENOTFOUND;
    reach_probe_end(&self->probe, is_answered);
    self->is_current &= is_answered;
    if (self->closed) claim_close(self);
    return is_answered && !self->closed;
}

static void on_report_read(struct meta_record_op *op, rt_err err);

static void next_report_read(struct reach_reports *self) {
    const struct meta_record_op *list = &self->list;
    if (self->next < list->name_count &&
        rt_bytes_equal(list->names[self->next], rt_bytes_of(self->id)))
        self->next++;
    if (self->next == list->name_count) return unlisted_peer_records_drop(self);
    const struct rt_bytes id = list->names[self->next];
    const char *path =
        rt_arena_print(&self->arena, FOLDER "/%.*s", (int)id.size, (const char *)id.data);
    self->probe.is_in_flight = true;
    meta_record_read(records_of(self), &self->read, rt_bytes_of(path), &self->arena, &self->watch,
                     on_report_read);
}

static void on_report_read(struct meta_record_op *op, rt_err err) {
    struct reach_reports *self = rt_container_of(op, struct reach_reports, read);
    if (!step_end(self, err)) return;
    if (!err) record_apply(reach_peer_get(self->peers, self->list.names[self->next]), op);
    self->is_current &= !err;
    self->next++;
    next_report_read(self);
}

static void on_reports_listed(struct meta_record_op *op, rt_err err) {
    struct reach_reports *self = rt_container_of(op, struct reach_reports, list);
    if (!step_end(self, err)) return;
    self->is_current &= !err;  // a missing folder has no watch
    if (err) return;
    for (struct reach_peer *peer = self->peers->items; peer; peer = peer->hh.next)
        peer->is_listed = false;
    self->next = 0;
    next_report_read(self);
}

static void on_metadata_probe_done(struct meta_record_op *op, rt_err err) {
    (void)step_end(rt_container_of(op, struct reach_reports, read), err);
}

static void on_reports_changed(struct meta_client_watch *watch,
                               const struct proto_zk_event *event) {
    (void)event;
    rt_container_of(watch, struct reach_reports, watch)->is_current = false;
}

void reach_reports_tick(struct reach_reports *self, bool probes) {
    struct meta_records *records = records_of(self);
    bool is_idle = self->is_current && !probes && !self->probe.is_in_flight;
    if (is_idle || !reach_probe_tick(&self->probe)) return;
    if (self->is_current)
        return meta_record_stat(records, &self->read, RT_BYTES_LITERAL(FOLDER),
                                on_metadata_probe_done);
    self->is_current = true;
    meta_records_unwatch(records, &self->watch);
    rt_arena_clear(&self->arena);
    meta_record_list(records, &self->list, RT_BYTES_LITERAL(FOLDER), &self->arena, &self->watch,
                     on_reports_listed);
}

// OPENING AND CLOSING

static void on_claim_event_ignore(struct broker_claim *claim) {
    (void)claim;  // no other broker wants this record
}

static bool is_record_of_former_session(const struct broker_claim *claim,
                                        const struct meta_record_op *read) {
    (void)claim;
    (void)read;  // any record with this broker's id
    return true;
}

void reach_reports_open(struct reach_reports *self, struct ledger_access *access) {
    self->watch.fired = on_reports_changed;
    self->claim = (struct broker_claim){.changed = on_claim_event_ignore,
                                        .is_former = is_record_of_former_session,
                                        .is_personal = true};
    broker_claim_open(&self->claim, self->peers->service->loop, access,
                      rt_bytes_of(rt_arena_print(&self->arena, FOLDER "/%s", self->id)));
    reach_reports_write(self, &(struct reach_report){0});
}

static void on_claim_closed(struct broker_claim *claim) {
    struct reach_reports *self = rt_container_of(claim, struct reach_reports, claim);
    rt_defer(self->peers->service->loop, self->closed);
}

static void claim_close(struct reach_reports *self) {
    meta_records_unwatch(records_of(self), &self->watch);
    rt_arena_fini(&self->arena);
    broker_claim_close(&self->claim, on_claim_closed);
}

void reach_reports_close(struct reach_reports *self, struct rt_task *closed) {
    self->closed = closed;
    if (!self->probe.is_in_flight) return claim_close(self);
    meta_record_cancel(&self->list);
    meta_record_cancel(&self->read);
}
