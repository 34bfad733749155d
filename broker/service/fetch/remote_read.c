#include "broker/service/fetch/remote_read.h"

#include "broker/service/fetch/wire.h"
#include "broker/service/handles/links.h"
#include "broker/topic/entry.h"
#include "broker/types/pulsar_codes.h"
#include "client/fetch_request.h"
#include "runtime/account.h"

enum { SCARCE_BYTES = 256 << 10 };  // the most that is asked for while memory is scarce

struct broker_remote_read {
    struct rt_account *account;  // of the topic's tenant
    struct broker_service *service;
    struct broker_link *link;
    struct client_fetch *request;
    struct client_fetch_owner owner;
    struct broker_fetch_range range;
    struct broker_fetched fetched;
    broker_remote_read_fn *done;
    void *context;
    struct rt_task closed;
};

static struct broker_remote_read *read_of(struct client_fetch_owner *owner) {
    return rt_container_of(owner, struct broker_remote_read, owner);
}

// Entries received so far are dropped, since only the summary tells whether they are complete.
static void read_refuse(struct broker_remote_read *self, enum broker_reason reason,
                        const char *why) {
    self->done(self->context, &self->fetched, &(struct broker_refusal){reason, why}, false);
}

static void reply_reject(struct broker_remote_read *self) {
    read_refuse(self, BROKER_REASON_OTHER, "The answer of the topic's owner is invalid");
}

static void on_entry_received(struct client_fetch_owner *owner, int64_t ledger, int64_t entry,
                              struct rt_slice bytes) {
    struct broker_remote_read *self = read_of(owner);
    struct broker_entry_facts facts;
    if (!broker_fetched_has_capacity(&self->fetched, &self->range, bytes.size) ||
        broker_entry_facts(rt_slice_bytes(bytes), &facts))
        return reply_reject(self);
    if (bytes.slab)
        rt_slab_recharge(bytes.slab, rt_flight_budget(self->service->loop, NULL),
                         rt_flight_budget(self->service->loop, self->account));
    broker_fetched_add(&self->fetched, (struct proto_ml_position){ledger, entry}, bytes, &facts);
}

static void on_summary_received(struct client_fetch_owner *owner, struct rt_bytes bytes) {
    struct broker_remote_read *self = read_of(owner);
    struct broker_fetched *fetched = &self->fetched;
    struct broker_fetch_summary summary;
    if (broker_fetch_summary_decode(bytes, &summary) || summary.count != fetched->count)
        return reply_reject(self);
    const struct broker_refusal refusal = {summary.reason, summary.why};
    fetched->last = summary.last;
    fetched->is_at_end = summary.is_at_end;
    fetched->throttled_ns = summary.throttled_ns;
    self->done(self->context, fetched, summary.is_refused ? &refusal : NULL,
               summary.is_out_of_range);
}

static void on_fetch_unsupported(struct client_fetch_owner *owner) {
    read_refuse(read_of(owner), BROKER_REASON_NOT_ALLOWED,
                "The owner of the topic does not serve fetches: it runs Apache Pulsar or an "
                "earlier release of Geminga");
}

// NotAllowedError means that the owner has refused one more connection.
static void on_failed(struct client_fetch_owner *owner, client_result result, const char *why) {
    enum broker_reason reason = BROKER_REASON_NOT_READY;
    if (result >= CLIENT_REFUSED)
        reason = broker_pulsar_reason((enum proto_pulsar_server_error)(result - CLIENT_REFUSED));
    if (reason == BROKER_REASON_NOT_ALLOWED) reason = BROKER_REASON_TOO_MANY_REQUESTS;
    read_refuse(read_of(owner), reason, why);
}

static void account_find(struct broker_remote_read *self, struct rt_bytes topic) {
    struct rt_loop *loop = self->service->loop;
    struct broker_name name;
    if (broker_name_parse(topic, &name)) return;
    self->account = rt_account_get(rt_loop_machine(loop), name.tenant);
    if (self->range.bytes_max <= SCARCE_BYTES ||
        !rt_budget_is_scarce(rt_flight_budget(loop, self->account)))
        return;
    self->range.bytes_max = SCARCE_BYTES;
    broker_fetch_range_limit(&self->range);
}

struct broker_remote_read *broker_remote_read_open(
    struct broker_service *service, const struct broker_remote_read_options *options) {
    struct broker_link *link = broker_link_ref_remote(service, options->user);
    if (!link) return NULL;
    struct broker_remote_read *self = RT_NEW(struct broker_remote_read);
    struct rt_arena arena = {0};
    struct rt_buf range = {0};
    *self = (struct broker_remote_read){.service = service,
                                        .link = link,
                                        .owner = {.arrived = on_entry_received,
                                                  .finished = on_summary_received,
                                                  .unsupported = on_fetch_unsupported,
                                                  .failed = on_failed},
                                        .range = options->range,
                                        .done = options->done,
                                        .context = options->context};
    broker_service_ref(service);
    account_find(self, options->topic);
    broker_fetch_range_encode(&self->range, &range);
    const struct client_fetch_options request = {.topic = rt_arena_text(&arena, options->topic),
                                                 .url = options->owner->url,
                                                 .url_tls = options->owner->url_tls,
                                                 .subscription = options->subscription,
                                                 .range = rt_buf_bytes(&range)};
    self->request = client_fetch_open(broker_link_client(link), &request, &self->owner);
    rt_buf_fini(&range);
    rt_arena_fini(&arena);
    return self;
}

void broker_remote_read_hurry(struct broker_remote_read *read) {
    client_fetch_hurry(read->request);
}

static void on_closed(struct rt_task *task) {
    struct broker_remote_read *self = rt_container_of(task, struct broker_remote_read, closed);
    struct broker_service *service = self->service;
    broker_link_unref(self->link);
    rt_account_drop(self->account);
    rt_free(self);
    broker_service_unref(service);
}

void broker_remote_read_close(struct broker_remote_read *read) {
    broker_fetched_fini(&read->fetched);
    rt_task_init(&read->closed, on_closed, "broker.remote_fetch_closed");
    client_fetch_close(read->request, &read->closed);
}
