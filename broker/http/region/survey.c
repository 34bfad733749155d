#include "broker/backup/records.h"
#include "broker/http/region/survey.h"

#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/region/topics.h"
#include "broker/service/manage/peer_request.h"
#include "broker/storage/offload/custody.h"

#define POLICIES "/admin/policies/"

// Brokers have BROKERS_MS to respond. After TOPICS_MS more, the remaining topics that are not
// loaded count as unknown. Any other step on the metadata fails after STEP_MS.
enum { BROKERS_MS = 15000, TOPICS_MS = 15000, STEP_MS = 10000, WORKERS = 16 };

struct query {
    struct broker_peer_request request;
    struct region_survey *survey;
    const char *id;
    bool is_open;
};

struct worker {
    struct region_stored stored;
    struct region_survey *survey;
    struct rt_buf full;
    bool is_busy;
};

struct region_survey {
    struct region_survey_request *request;
    const struct managed_context *context;
    struct rt_arena arena, scratch;  // `scratch` is for one namespace
    json_t *tally, *status;
    struct meta_record_op op;
    struct rt_timer timer;
    bool is_canceled;

    struct region_visit visit;
    struct query *requests;
    size_t request_count;
    unsigned pending;  // requests and the visit, or workers

    uint64_t until_ns;
    json_t *left;       // names below POLICIES that were not looked at yet
    const char *space;  // the one that is being looked at
    json_t *description;
    struct region_loaded loaded;
    const struct rt_bytes *topics;
    size_t topic_count;
    struct worker workers[WORKERS];
};

static void query_end(struct region_survey *self, rt_err err) {
    struct region_survey_request *request = self->request;
    json_t *status = err ? NULL : json_incref(self->status);
    if (err == RT_ECANCELED && !self->is_canceled) err = RT_ETIMEDOUT;
    rt_timer_cancel(&self->timer);
    json_decref(self->status);
    json_decref(self->tally);
    json_decref(self->left);
    rt_arena_fini(&self->arena);
    rt_arena_fini(&self->scratch);
    rt_free(self);
    request->survey = NULL;
    request->done(request, status, err);
}

// Ends what is under way.
static void on_timeout(struct rt_timer *timer) {
    struct region_survey *self = rt_container_of(timer, struct region_survey, timer);
    meta_record_cancel(&self->op);
    for (size_t i = 0; i < self->request_count; i++) {
        if (self->requests[i].is_open) broker_peer_request_cancel(&self->requests[i].request);
    }
    for (struct worker *worker = self->workers; worker < self->workers + WORKERS; worker++) {
        if (worker->is_busy) region_stored_cancel(&worker->stored);
    }
}

void region_survey_cancel(struct region_survey_request *request) {
    if (!request->survey) return;
    request->survey->is_canceled = true;
    on_timeout(&request->survey->timer);
}

static struct region_survey *survey_of(struct meta_record_op *op) {
    return rt_container_of(op, struct region_survey, op);
}

static void record_read_or_list(struct region_survey *self, bool lists, const char *path,
                                meta_record_done_fn *done) {
    rt_timer_after(&self->timer, self->is_canceled ? 0 : STEP_MS * RT_NS_PER_MS);
    (lists ? meta_record_list : meta_record_read)(self->context->records, &self->op,
                                                  rt_bytes_of(path), &self->scratch, NULL, done);
}

// Ends the survey and returns true if the step has failed.
static bool end_if_failed(struct region_survey *self, rt_err err) {
    if (self->is_canceled) err = RT_ECANCELED;
    if (err == RT_ENOTFOUND) self->op.name_count = self->op.data.size = 0;
    if (!err || err == RT_ENOTFOUND) return false;
    query_end(self, err);
    return true;
}

// THE TOPICS of a namespace

static void next_namespace_survey(struct region_survey *self);

static void worker_count_down(struct region_survey *self) {
    if (--self->pending) return;
    rt_free(self->loaded.keys);
    region_tally_describe(self->tally, self->space, self->description);
    next_namespace_survey(self);
}

static bool stored_name_parse(const struct region_survey *self, struct rt_bytes encoded,
                              struct rt_buf *full, struct broker_name *name) {
    rt_buf_clear(full);
    rt_buf_print(full, "persistent://%s/", self->space);
    return !broker_name_decode(encoded, full) && !broker_name_parse(rt_buf_bytes(full), name) &&
           region_counts_topic(name);
}

static void worker_start_next_topic(struct region_stored *stored) {
    struct worker *worker = rt_container_of(stored, struct worker, stored);
    struct region_survey *self = worker->survey;
    bool is_late = self->is_canceled || rt_loop_now(self->context->loop) >= self->until_ns;
    worker->is_busy = false;
    while (self->topic_count) {
        *stored = (struct region_stored){
            .context = self->context, .tally = self->tally, .done = worker_start_next_topic};
        if (!stored_name_parse(self, self->topics[--self->topic_count], &worker->full,
                               &stored->name) ||
            region_loaded_has(&self->loaded, stored->name.full))
            continue;
        worker->is_busy = !is_late;
        if (worker->is_busy) return region_stored_start(stored);
        region_tally_loss(self->tally, rt_bytes_of(self->space),
                          (struct region_loss){.is_unknown = true});
    }
    rt_buf_fini(&worker->full);
    worker_count_down(self);
}

static void on_topics_listed(struct meta_record_op *op, rt_err err) {
    struct region_survey *self = survey_of(op);
    struct rt_buf full = {0};
    struct broker_name name;
    uint64_t count = 0;
    if (end_if_failed(self, err)) return;
    for (size_t i = 0; i < op->name_count; i++)
        count += stored_name_parse(self, op->names[i], &full, &name);
    rt_buf_fini(&full);
    field_int(self->description, "topics", count);
    bool is_replicated = json_array_size(json_object_get(self->description, "clusters")) > 0;
    self->topics = op->names;
    self->topic_count = is_replicated ? op->name_count : 0;
    self->loaded = region_tally_list_loaded(self->tally, self->space);
    rt_timer_at(&self->timer, self->until_ns);
    self->pending = WORKERS + 1;
    for (struct worker *worker = self->workers; worker < self->workers + WORKERS; worker++) {
        *worker = (struct worker){.survey = self};
        worker_start_next_topic(&worker->stored);
    }
    worker_count_down(self);
}

static void topics_list(struct region_survey *self) {
    record_read_or_list(
        self, true, rt_arena_print(&self->scratch, "/managed-ledgers/%s/persistent", self->space),
        on_topics_listed);
}

// NAMESPACES

static void on_children_listed(struct meta_record_op *op, rt_err err) {
    struct region_survey *self = survey_of(op);
    if (end_if_failed(self, err)) return;
    for (size_t i = 0; i < op->name_count; i++) {
        const char *name =
            rt_arena_print(&self->scratch, "%s%s%.*s", self->space, *self->space ? "/" : "",
                           (int)op->names[i].size, (const char *)op->names[i].data);
        if (strcmp(name, "pulsar") != 0)
            json_array_append_new(self->left, rt_json_text(rt_bytes_of(name)));
    }
    next_namespace_survey(self);
}

static void children_list(struct region_survey *self) {
    record_read_or_list(self, true, rt_arena_print(&self->scratch, POLICIES "%s", self->space),
                        on_children_listed);
}

// An empty record is the cluster level in the name of a v1 namespace, so its children are listed.
static void on_namespace_policies_read(struct meta_record_op *op, rt_err err) {
    struct region_survey *self = survey_of(op);
    if (end_if_failed(self, err)) return;
    if (!op->data.size) return children_list(self);
    json_t *others = region_other_clusters(op->data, self->request->site->cluster);
    self->description = json_pack("{s:s, s:o}", "name", self->space, "clusters", others);
    json_array_append_new(json_object_get(self->status, "namespaces"), self->description);
    topics_list(self);
}

static void next_namespace_survey(struct region_survey *self) {
    size_t count = json_array_size(self->left);
    if (!count) return query_end(self, self->is_canceled ? RT_ECANCELED : RT_OK);
    rt_arena_clear(&self->scratch);
    self->space = rt_arena_optional_text(&self->scratch,
                                         json_string_value(json_array_get(self->left, count - 1)));
    json_array_remove(self->left, count - 1);
    if (!strchr(self->space, '/')) return children_list(self);
    record_read_or_list(self, false, rt_arena_print(&self->scratch, POLICIES "%s", self->space),
                        on_namespace_policies_read);
}

// THE CLUSTER

static void on_backup_status_read(struct meta_record_op *op, rt_err err) {
    struct region_survey *self = survey_of(op);
    json_t *record = NULL;
    if (end_if_failed(self, err)) return;
    if (rt_json_parse(op->data, &record, NULL)) record = NULL;
    int64_t last_ms = json_integer_value(json_object_get(record, "lastMs"));
    int64_t now_ms = (int64_t)broker_stats_now_ms(self->request->site->topics);
    json_decref(record);
    json_object_set_new(self->status, "backupAgeSeconds",
                        last_ms <= 0
                            ? json_null()
                            : json_integer(now_ms > last_ms ? (now_ms - last_ms) / 1000 : 0));
    json_object_set_new(self->status, "gaps", region_tally_gaps(self->tally, ""));
    self->until_ns = rt_loop_now(self->context->loop) + TOPICS_MS * RT_NS_PER_MS;
    self->space = "";
    record_read_or_list(self, true, "/admin/policies", on_children_listed);
}

static void broker_count_down(struct region_survey *self) {
    if (--self->pending) return;
    region_tally_merge(self->tally, self->visit.tally);
    json_decref(self->visit.tally);
    record_read_or_list(self, false, BACKUP_STATUS_PATH, on_backup_status_read);
}

static void on_own_topics_tallied(struct region_visit *visit) {
    broker_count_down(rt_container_of(visit, struct region_survey, visit));
}

static void silent_broker_add(struct region_survey *self, const char *id) {
    json_array_append_new(json_object_get(self->status, "silentBrokers"),
                          rt_json_text(rt_bytes_of(id)));
}

static void on_broker_tally_reply(struct broker_peer_request *request) {
    struct query *query = rt_container_of(request, struct query, request);
    struct region_survey *self = query->survey;
    json_t *share = NULL;
    query->is_open = false;
    if (broker_peer_is_ok(request) && !rt_json_parse(request->body, &share, NULL) &&
        json_is_object(share))
        region_tally_merge(self->tally, share);
    else
        silent_broker_add(self, query->id);
    json_decref(share);
    broker_count_down(self);
}

static void broker_query(struct region_survey *self, const struct broker_peer *peer) {
    const struct broker_peer_client *client = admin_peers(self->request->admin);
    struct broker_urls urls;
    if (!peer->record || !broker_urls_read(peer->record, "", &self->arena, &urls))
        return silent_broker_add(self, peer->id);
    struct query *query = &self->requests[self->request_count++];
    *query = (struct query){.survey = self,
                            .id = rt_arena_optional_text(&self->arena, peer->id),
                            .is_open = true,
                            .request = {.done = on_broker_tally_reply,
                                        .method = "GET",
                                        .url = broker_peer_url(client, &urls),
                                        .path = REGION_SHARE_PATH,
                                        .client_authorization = self->request->authorization,
                                        .client_principal = self->request->principal}};
    self->pending++;
    broker_peer_request_send(&query->request, client, self->context->loop, &self->arena);
}

static void brokers_query(struct region_survey *self) {
    const struct broker_admin_site *site = self->request->site;
    const struct broker_peer *peers =
        site->owners ? broker_owners_peers(site->owners)->items : NULL;
    self->requests = rt_arena_zero(&self->arena, HASH_COUNT(peers) + 1, sizeof(*self->requests));
    self->pending = 1;
    for (const struct broker_peer *peer = peers; peer; peer = peer->hh.next) {
        if (!broker_peer_is_self(peer) && !peer->is_former) broker_query(self, peer);
    }
    rt_timer_after(&self->timer, BROKERS_MS * RT_NS_PER_MS);
    self->visit =
        (struct region_visit){.site = site, .tally = json_object(), .done = on_own_topics_tallied};
    region_visit_start(&self->visit);
}

static void on_clusters_listed(struct meta_record_op *op, rt_err err) {
    struct region_survey *self = survey_of(op);
    bool has_peer = false;
    if (end_if_failed(self, err)) return;
    for (size_t i = 0; i < op->name_count; i++)
        has_peer |= !rt_bytes_equal(op->names[i], rt_bytes_of(self->request->site->cluster)) &&
                    !rt_bytes_equal(op->names[i], RT_BYTES_LITERAL("global"));
    if (self->request->needs_peer && !has_peer) return query_end(self, RT_OK);
    brokers_query(self);
}

void region_survey_start(struct region_survey_request *request) {
    const struct broker_storage *storage = request->site->topics->storage;
    struct region_survey *self = request->survey = RT_NEW(struct region_survey);
    const char *copy = offload_custody_reason(storage->offload);
    self->request = request;
    self->context = &storage->context;
    self->tally = json_object();
    self->left = json_array();
    self->status = json_pack("{s:o, s:s?, s:[], s:[]}", "cluster",
                             rt_json_text(rt_bytes_of(request->site->cluster)), "copy",
                             *copy ? copy : NULL, "silentBrokers", "namespaces");
    rt_timer_init(&self->timer, self->context->loop, on_timeout, "region.survey");
    record_read_or_list(self, true, "/admin/clusters", on_clusters_listed);
}
