#include "broker/http/cluster/damage_watch.h"

#include <string.h>

#include "broker/service/reach/metadata_survey.h"
#include "meta/client/damage_record.h"
#include "runtime/metrics/metrics.h"

enum { INTERVAL_MS = 30000, TIMEOUT_MS = 10000, NO_RECORD = -1 };

struct admin_damage_watch {
    const struct broker_admin_site *site;
    struct ledger_access *access;
    struct rt_gauge gauges[RT_DAMAGE_KINDS];
    struct rt_timer timer;  // begins the next round, or ends this one
    struct rt_list waiting;
    struct rt_task *closed;

    struct rt_damage_list *list;  // this and the rest belong to a round; NULL: none is under way
    struct rt_list requests;
    struct rt_arena arena;
    struct broker_metadata_survey survey;
    struct meta_record_op record;
    struct ledger_store_op ledger;
    struct rt_bytes path, surveyed;
    int32_t version;
    unsigned next;  // the report whose topic is looked up
    bool has_changed, is_late;
};

static void watch_free(struct admin_damage_watch *self) {
    rt_timer_cancel(&self->timer);
    for (unsigned i = 0; i < RT_DAMAGE_KINDS; i++) rt_metric_unregister(&self->gauges[i].metric);
    rt_defer(self->access->loop, self->closed);
    rt_free(self);
}

// THE END OF A ROUND

static void requests_end(struct admin_damage_watch *self, rt_err err, bool only_reads) {
    rt_list_each_safe (link, &self->requests) {
        struct admin_damage_request *request =
            rt_container_of(link, struct admin_damage_request, link);
        if (only_reads && request->acknowledge) continue;
        rt_list_remove(link);
        request->done(request, err, self->list);
    }
}

static void gauges_set(struct admin_damage_watch *self) {
    int64_t counts[RT_DAMAGE_KINDS] = {0};
    for (unsigned i = 0; i < self->list->count; i++) counts[self->list->reports[i].kind]++;
    for (unsigned i = 0; i < RT_DAMAGE_KINDS; i++) rt_gauge_set(&self->gauges[i], counts[i]);
}

static void round_end(struct admin_damage_watch *self, rt_err err) {
    if (err == RT_ECANCELED && !self->closed) err = RT_ETIMEDOUT;
    if (!err) gauges_set(self);
    requests_end(self, err, false);
    rt_arena_fini(&self->arena);
    rt_free(self->list);
    self->list = NULL;
    if (self->closed) return watch_free(self);
    rt_timer_after(&self->timer, rt_list_is_empty(&self->waiting) ? INTERVAL_MS * RT_NS_PER_MS : 0);
}

// WRITING THE RECORD

static void record_read(struct admin_damage_watch *self);

static void on_damage_record_written(struct meta_record_op *op, rt_err err) {
    struct admin_damage_watch *self = rt_container_of(op, struct admin_damage_watch, record);
    if (err == RT_EAGAIN || err == RT_EEXIST) return record_read(self);
    round_end(self, err);
}

static void record_write(struct admin_damage_watch *self) {
    struct meta_records *records = self->access->records;
    struct rt_buf lines = {0};
    gauges_set(self);
    requests_end(self, RT_OK, true);
    rt_list_each (link, &self->requests) {
        struct admin_damage_request *request =
            rt_container_of(link, struct admin_damage_request, link);
        self->has_changed |= request->acknowledge(request, self->list);
    }
    if (!self->has_changed) return round_end(self, RT_OK);
    rt_damage_list_print(self->list, &lines);
    struct rt_bytes data = rt_bytes_of(rt_arena_text(&self->arena, rt_buf_bytes(&lines)));
    rt_buf_fini(&lines);
    if (self->version == NO_RECORD)
        meta_record_create(records, &self->record, self->path, data, on_damage_record_written);
    else
        meta_record_write(records, &self->record, self->path, data, self->version,
                          on_damage_record_written);
}

// TOPICS

static struct rt_bytes ledger_custom_value(const struct proto_ledger_metadata *metadata,
                                           const char *key) {
    for (size_t i = 0; i < metadata->custom_count; i++) {
        if (rt_bytes_equal(metadata->custom[i].key, rt_bytes_of(key)))
            return metadata->custom[i].value;
    }
    return (struct rt_bytes){0};
}

static void topic_print(const struct proto_ledger_metadata *metadata, struct rt_buf *out) {
    struct rt_bytes name = ledger_custom_value(metadata, "pulsar/managed-ledger");
    struct rt_bytes cursor = ledger_custom_value(metadata, "pulsar/cursor");
    if (broker_name_from_managed_ledger(name, out)) return rt_buf_append(out, name);
    if (cursor.size)
        rt_buf_print(out, " (acknowledgements of %.*s)", (int)cursor.size,
                     (const char *)cursor.data);
}

static void next_report_topic_look_up(struct admin_damage_watch *self);

// After any other error the next round tries again.
static void on_ledger_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct admin_damage_watch *self = rt_container_of(op, struct admin_damage_watch, ledger);
    struct rt_damage *report = &self->list->reports[self->next++];
    struct rt_buf topic = {0};
    if (!err || err == RT_ENOTFOUND) {
        if (!err) topic_print(op->metadata, &topic);
        if (!topic.size) rt_buf_print(&topic, ADMIN_DAMAGE_NO_TOPIC);
        rt_damage_text_set(report->topic, sizeof(report->topic), rt_buf_bytes(&topic));
        rt_buf_fini(&topic);
        self->has_changed = true;
    }
    next_report_topic_look_up(self);
}

static void next_report_topic_look_up(struct admin_damage_watch *self) {
    if (self->is_late) return round_end(self, RT_ECANCELED);
    for (; self->next < self->list->count; self->next++) {
        const struct rt_damage *report = &self->list->reports[self->next];
        if (report->entries.ledger == RT_DAMAGE_UNKNOWN || report->topic[0]) continue;
        return ledger_store_read(self->access->store, &self->ledger, report->entries.ledger,
                                 &self->arena, NULL, on_ledger_metadata_read);
    }
    record_write(self);
}

// READING THE RECORD

static void on_damage_record_read(struct meta_record_op *op, rt_err err) {
    struct admin_damage_watch *self = rt_container_of(op, struct admin_damage_watch, record);
    if (err && err != RT_ENOTFOUND) return round_end(self, err);
    self->version = err ? NO_RECORD : op->version;
    rt_damage_list_parse(self->list, err ? (struct rt_bytes){0} : op->data);
    self->has_changed = rt_damage_list_merge(self->list, self->surveyed);
    self->next = 0;
    next_report_topic_look_up(self);
}

static void record_read(struct admin_damage_watch *self) {
    if (self->is_late) return round_end(self, RT_ECANCELED);
    meta_record_follow(self->access->records, &self->record, self->path, &self->arena, NULL,
                       on_damage_record_read);
}

static void on_servers_queried(struct broker_metadata_survey *survey, json_t *servers,
                               struct rt_bytes damage) {
    struct admin_damage_watch *self = rt_container_of(survey, struct admin_damage_watch, survey);
    json_decref(servers);
    self->surveyed = rt_bytes_of(rt_arena_text(&self->arena, damage));
    record_read(self);
}

// ROUNDS

static void round_cancel(struct admin_damage_watch *self) {
    self->is_late = true;
    broker_metadata_survey_cancel(&self->survey);
    meta_record_cancel(&self->record);
    ledger_store_cancel(&self->ledger);
}

static void on_round_due_or_timeout(struct rt_timer *timer) {
    struct admin_damage_watch *self = rt_container_of(timer, struct admin_damage_watch, timer);
    if (self->list) return round_cancel(self);
    self->list = RT_NEW(struct rt_damage_list);
    self->is_late = false;
    self->path =
        rt_bytes_of(rt_arena_print(&self->arena, "%s" META_DAMAGE_PATH, self->access->root));
    rt_list_splice(&self->requests, &self->waiting);
    rt_timer_after(timer, TIMEOUT_MS * RT_NS_PER_MS);
    broker_metadata_survey_start(&self->survey, self->site->service);
}

void admin_damage_watch_request(struct admin_damage_watch *watch,
                                struct admin_damage_request *request) {
    rt_list_push_back(&watch->waiting, &request->link);
    if (!watch->list) rt_timer_after(&watch->timer, 0);
}

struct admin_damage_watch *admin_damage_watch_open(const struct broker_admin_site *site) {
    struct admin_damage_watch *self = RT_NEW(struct admin_damage_watch);
    struct rt_buf labels = {0};
    self->site = site;
    self->access = &site->topics->storage->access;
    self->survey.done = on_servers_queried;
    rt_list_init(&self->waiting);
    rt_list_init(&self->requests);
    for (unsigned i = 0; i < RT_DAMAGE_KINDS; i++) {
        rt_buf_clear(&labels);
        rt_metric_label(&labels, "kind", rt_bytes_of(rt_damage_kind_name(i)));
        rt_gauge_register(&self->gauges[i], rt_loop_machine(self->access->loop)->metrics,
                          "geminga_damage_reports",
                          "Reports of damaged or lost data in the cluster that no operator has "
                          "acknowledged.",
                          (const char *)labels.data);
    }
    rt_buf_fini(&labels);
    rt_timer_init(&self->timer, self->access->loop, on_round_due_or_timeout, "admin.damage");
    rt_timer_after(&self->timer, INTERVAL_MS * RT_NS_PER_MS);
    return self;
}

void admin_damage_watch_close(struct admin_damage_watch *watch, struct rt_task *closed) {
    watch->closed = closed;
    for (struct rt_list *link; (link = rt_list_pop_front(&watch->waiting));) {
        struct admin_damage_request *request =
            rt_container_of(link, struct admin_damage_request, link);
        request->done(request, RT_ECANCELED, NULL);
    }
    if (watch->list)
        round_cancel(watch);
    else
        watch_free(watch);
}
