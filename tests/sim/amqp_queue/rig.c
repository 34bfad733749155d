#include "tests/sim/amqp_queue/rig.h"

#include <assert.h>

#include "broker/config/config.h"
#include "broker/listeners/amqp/link/receiver.h"
#include "broker/listeners/amqp/queue/queues.h"
#include "broker/listeners/amqp/topology/change.h"
#include "broker/listeners/amqp/topology/route.h"
#include "broker/service/backlogs/spill.h"

enum { LATENCY_NS_MAX = 100000, PAGES_MAX = 2 * RIG_MESSAGES };

struct rig rig;

static struct stage {
    struct rt_sim_program program;
    struct rt_task act, stopped, closed;
    bool is_closed;
    struct rig_end *end;
    struct amqp_queue_request request;
    bool may_return;

    struct amqp_queue_watch *watch;
    struct amqp_queue_definition targets[RIG_TARGETS];
    struct amqp_route_target route[RIG_TARGETS];

    struct amqp_backlog_options options;
    struct amqp_backlog_events events;
    struct amqp_backlog_kind kind;
    const struct amqp_backlog_kind *memory;
    struct amqp_backlog *backlog;
    unsigned fetches;
} stage;

// CALLS THAT COMPLETE LATER, IN ANY ORDER

struct later {
    struct rt_timer timer;
    void (*run)(const struct later *later);
    void *subject;
    struct rt_list node;  // shares a list with the link of a sync until that is abandoned
    struct amqp_completion completion;
    struct amqp_backlog_item item;
};

static void on_later(struct rt_timer *timer) {
    struct later *later = rt_container_of(timer, struct later, timer);
    later->run(later);
    amqp_message_drop(later->item.message);
    rt_free(later);
}

static struct later *later_new(void (*run)(const struct later *), void *subject) {
    struct later *later = RT_NEW(struct later);
    *later = (struct later){.run = run, .subject = subject};
    rt_list_init(&later->node);
    rt_timer_init(&later->timer, rig.server.loop, on_later, "rig");
    rt_timer_after(&later->timer, rt_random_below(rt_sim_random(rig.sim), LATENCY_NS_MAX));
    return later;
}

static const struct amqp_message *message_new(void) {
    assert(rig.published < RIG_MESSAGES);
    unsigned number = ++rig.published;
    const struct amqp_message draft = {.body = rt_slice_static(RT_BYTES(&number, sizeof(number)))};
    return amqp_message_new(rt_loop_slabs(rig.server.loop), &draft);
}

// THE VHOST

static void hold_complete(const struct later *later) {
    struct amqp_vhost_hold *hold = later->subject;
    hold->opened(hold, RT_OK);
}

void amqp_vhost_open(struct amqp_vhost_hold *hold, struct amqp_server *server,
                     struct rt_bytes space) {
    (void)server, (void)space;
    later_new(hold_complete, hold);
}

void amqp_vhost_close(struct amqp_vhost_hold *hold) {
    (void)hold;
}

static void sync_complete(const struct later *later) {
    struct amqp_vhost_sync *sync = later->subject;
    if (!rt_list_is_linked(&later->node)) return;
    rt_list_remove(&sync->link);
    sync->done(sync, rig.lacks_metadata ? RT_EUNREACHABLE : RT_OK);
}

void amqp_vhost_sync_start(struct amqp_vhost_sync *sync, struct amqp_vhost *vhost) {
    (void)vhost;
    rt_list_push_back(&later_new(sync_complete, sync)->node, &sync->link);
}

void amqp_vhost_sync_abandon(struct amqp_vhost_sync *sync) {
    if (sync->link.next) rt_list_remove(&sync->link);
}

const struct amqp_queue_definition *amqp_queue_find(const struct amqp_vhost *vhost,
                                                    struct rt_bytes name) {
    (void)vhost, (void)name;
    return &rig.record;
}

void amqp_queue_watch_start(struct amqp_queue_watch *watch,
                            const struct amqp_queue_definition *queue) {
    (void)queue;
    stage.watch = watch;
}

void amqp_queue_watch_end(struct amqp_queue_watch *watch) {
    (void)watch;
}

static void change_complete(const struct later *later) {
    struct amqp_change *change = later->subject;
    if (rig.lacks_metadata) change->error.code = PROTO_AMQP_INTERNAL_ERROR;
    change->done(change);
}

bool amqp_change_start(struct amqp_change *change, struct amqp_vhost *vhost,
                       const struct amqp_change_request *request) {
    (void)vhost, (void)request;
    struct later *later = later_new(change_complete, change);
    if (rig.change_ms) rt_timer_after(&later->timer, rig.change_ms * RT_NS_PER_MS);
    return false;
}

void amqp_change_abandon(struct amqp_change *change) {
    (void)change;
}

// THE TARGETS OF DEAD LETTERS

struct amqp_route amqp_route_dead_letter(struct amqp_vhost *vhost,
                                         const struct amqp_message *message, uint64_t identity) {
    (void)vhost, (void)message, (void)identity;
    for (size_t i = 0; i < RIG_TARGETS; i++) {
        stage.targets[i].address.id = i;
        stage.route[i].queue = &stage.targets[i];
    }
    return (struct amqp_route){
        .targets = stage.route, .count = rig.target_count, .needs_sync = !rig.target_count};
}

static void copy_complete(const struct later *later) {
    uint64_t target = ((const struct amqp_queue_definition *)later->subject)->address.id;
    const struct amqp_queue_event answer = {.result = rig.target_results[target]};
    unsigned number;
    memcpy(&number, later->item.message->body.data, sizeof(number));
    assert(!rig.is_acked[number]);
    rig.copies[target][number] += answer.result == AMQP_QUEUE_OK;
    later->completion.done(later->completion.context, later->completion.cookie, &answer);
}

void amqp_link_publish_letter(struct amqp_server *server, const struct amqp_destination *queue,
                              const struct amqp_message *message, struct amqp_letter letter,
                              struct amqp_completion completion) {
    struct later *later = later_new(copy_complete, &stage.targets[queue->address.id]);
    (void)server, (void)letter;
    later->completion = completion;
    later->item.message = amqp_message_hold(message);
}

// THE NEXT OWNER. A held message is the address of its flag in `is_acked`.

struct amqp_receiver *amqp_receiver_open(struct amqp_server *server,
                                         const struct amqp_destination *queue,
                                         const struct amqp_receiver_events *events, void *context) {
    (void)server, (void)queue, (void)events, (void)context;
    return NULL;
}

struct amqp_held *amqp_receiver_adopt(struct amqp_receiver *receiver, struct amqp_message_id id) {
    (void)receiver;
    return (void *)&rig.is_acked[id.low];
}

void amqp_receiver_settle(struct amqp_receiver *receiver, struct amqp_held *held,
                          enum amqp_outcome outcome) {
    (void)receiver;
    *(bool *)held = outcome == AMQP_OUTCOME_ACK;
}

static void flush_complete(const struct later *later) {
    later->completion.done(later->completion.context, 0, &(struct amqp_queue_event){0});
}

void amqp_receiver_flush(struct amqp_receiver *receiver, struct amqp_completion completion) {
    later_new(flush_complete, receiver)->completion = completion;
}

void amqp_receiver_close(struct amqp_receiver *receiver, struct amqp_completion completion) {
    (void)receiver;
    completion.done(completion.context, 0, &(struct amqp_queue_event){0});
}

// THE STORAGE OF PAGES. The first entry of a page is its index.

static struct broker_spill {
    struct broker_spill_options options;
    struct rt_buf pages[PAGES_MAX];
    size_t count;
    bool is_open;
} storage;

static rt_err storage_result(void) {
    bool fails = rt_random_below(rt_sim_random(rig.sim), 100) < rig.fault_percent;
    return fails || !rig.has_storage ? RT_EUNREACHABLE : RT_OK;
}

struct broker_spill *broker_spill_open(struct broker_service *service,
                                       const struct broker_spill_options *options) {
    (void)service;
    storage = (struct broker_spill){.options = *options, .is_open = true};
    return &storage;
}

void broker_spill_close(struct broker_spill *spill) {
    for (size_t i = 0; i < spill->count; i++) rt_buf_fini(&spill->pages[i]);
    spill->is_open = false;
}

static void write_complete(const struct later *later) {
    const struct rt_buf *bytes = later->subject;
    if (!storage.is_open) return;
    const struct broker_spill_page page = {.size = bytes->size,
                                           .first_entry = bytes - storage.pages};
    storage.options.events->written(storage.options.context, page, storage_result());
}

void broker_spill_write(struct broker_spill *spill, struct rt_slice head, struct rt_slice tail) {
    assert(spill->count < PAGES_MAX);
    struct rt_buf *bytes = &spill->pages[spill->count++];
    rt_buf_append(bytes, rt_slice_bytes(head));
    rt_buf_append(bytes, rt_slice_bytes(tail));
    later_new(write_complete, bytes);
}

static void read_complete(const struct later *later) {
    if (!storage.is_open) return;
    const struct rt_bytes bytes = rt_buf_bytes(later->subject);
    assert(bytes.size);
    rig.pages_read++;
    storage.options.events->read(storage.options.context, rt_slice_static(bytes), storage_result());
}

void broker_spill_read(struct broker_spill *spill, const struct broker_spill_page *page) {
    later_new(read_complete, &spill->pages[page->first_entry]);
}

void broker_spill_free_page(struct broker_spill *spill, const struct broker_spill_page *page) {
    rt_buf_clear(&spill->pages[page->first_entry]);
}

// THE TOPIC

static void fetch_complete(const struct later *later) {
    struct amqp_backlog_op *op = later->subject;
    stage.fetches--;
    op->item = &later->item;
    op->done(op, RT_OK);
}

static const struct amqp_backlog_item *topic_fetch(struct amqp_backlog *backlog,
                                                   struct amqp_message_id id,
                                                   struct amqp_backlog_op *op) {
    const struct amqp_backlog_item *item = stage.memory->fetch(backlog, id, op);
    if (!item) return NULL;
    struct later *later = later_new(fetch_complete, op);
    later->item = *item;
    amqp_message_hold(later->item.message);
    if (rig.fetch_ms) rt_timer_after(&later->timer, rig.fetch_ms * RT_NS_PER_MS);
    stage.fetches++;
    return NULL;
}

// Only the first ready message can be claimed here.
static bool topic_claim(struct amqp_backlog *backlog, struct amqp_message_id id) {
    const struct amqp_backlog_item *first = stage.memory->peek(backlog);
    if (!first || first->id.low != id.low) return false;
    stage.memory->take(backlog);
    return true;
}

static void topic_ack(struct amqp_backlog *backlog, struct amqp_message_id id) {
    rig.is_acked[id.low] = true;
    stage.memory->ack(backlog, id);
}

static bool topic_has_counted(struct amqp_backlog *backlog, uint64_t end) {
    (void)backlog, (void)end;
    return !rig.is_recounting;
}

static bool topic_awaits_count(struct amqp_backlog *backlog) {
    (void)backlog;
    return rig.is_recounting;
}

static struct amqp_backlog_counts topic_counts(struct amqp_backlog *backlog) {
    struct amqp_backlog_counts counts = stage.memory->counts(backlog);
    counts.is_estimate = rig.is_estimate;
    return counts;
}

static void topic_note(struct amqp_backlog *backlog, struct amqp_backlog_notes notes) {
    (void)backlog;
    rig.notes = notes;
}

static void close_complete(const struct later *later) {
    if (stage.fetches)
        later_new(close_complete, later->subject);
    else
        stage.memory->close(later->subject, false);
}

static void topic_close(struct amqp_backlog *backlog, bool deletes) {
    (void)deletes;
    later_new(close_complete, backlog);
}

static void on_appended(void *context, rt_err err) {
    if (!rig.backlog) return stage.options.events->appended(context, err);
    if (--rig.backlog == 0) stage.options.events->opened(context, rig.notes, !rig.has_crashed);
}

static void on_opened(void *context, struct amqp_backlog_notes notes, bool is_exact) {
    (void)notes, (void)is_exact;
    if (!rig.backlog) stage.options.events->opened(context, rig.notes, !rig.has_crashed);
    for (unsigned i = 0; i < rig.backlog; i++) {
        const struct amqp_message *message = message_new();
        stage.memory->append(stage.backlog, message, &(struct amqp_publish_origin){0});
        amqp_message_drop(message);
    }
}

struct amqp_backlog *amqp_topic_backlog_open(const struct amqp_backlog_options *options) {
    struct amqp_backlog_options inner = stage.options = *options;
    stage.events = *options->events;
    stage.events.opened = on_opened;
    stage.events.appended = on_appended;
    inner.events = &stage.events;
    stage.backlog = amqp_memory_backlog_open(&inner);
    stage.memory = stage.backlog->kind;
    stage.kind = *stage.memory;
    stage.kind.fetch = topic_fetch;
    stage.kind.claim = topic_claim;
    stage.kind.ack = topic_ack;
    stage.kind.has_counted = topic_has_counted;
    stage.kind.awaits_count = topic_awaits_count;
    stage.kind.counts = topic_counts;
    stage.kind.note = topic_note;
    stage.kind.close = topic_close;
    stage.backlog->kind = &stage.kind;
    return stage.backlog;
}

// ACTS OF THE TEST

static void act_perform(void (*run)(struct rt_task *task), unsigned end) {
    stage.end = &rig.ends[end];
    rt_task_init(&stage.act, run, "rig");
    rt_post(rig.server.loop, &stage.act);
    rt_sim_run_for(rig.sim, rig.step_ns);
}

void rig_wait_ms(uint64_t duration_ms) {
    rt_sim_run_for(rig.sim, duration_ms * RT_NS_PER_MS);
}

static void on_event(void *context, const struct amqp_queue_event *event) {
    struct rig_end *end = context;
    if (event->kind == AMQP_EVENT_ENDED) {
        end->end = event->result;
    } else if (event->kind == AMQP_EVENT_ANSWER) {
        end->answers++;
        end->answer = *event;
    } else if (event->kind == AMQP_EVENT_DELIVERY) {
        end->deliveries++;
        end->delivery = *event;
        if (rig.on_delivery) rig.on_delivery(event);
    }
}

static void attach_run(struct rt_task *task) {
    (void)task;
    stage.end->attachment =
        rig.server.queue_host->attach(&rig.server, &rig.record.address, on_event, stage.end);
}

void rig_attach(unsigned end) {
    act_perform(attach_run, end);
}

static void detach_run(struct rt_task *task) {
    (void)task;
    if (stage.end->attachment)
        rig.server.queue_host->detach(stage.end->attachment, stage.may_return);
    stage.end->attachment = NULL;
}

void rig_detach(unsigned end, bool may_return) {
    stage.may_return = may_return;
    act_perform(detach_run, end);
}

static void send_run(struct rt_task *task) {
    bool is_publish = stage.request.kind == AMQP_REQUEST_PUBLISH;
    (void)task;
    if (is_publish) stage.request.publish.message = message_new();
    rig.server.queue_host->request(stage.end->attachment, &stage.request);
    if (is_publish) amqp_message_drop(stage.request.publish.message);
}

void rig_send(unsigned end, struct amqp_queue_request request) {
    request.serial = stage.request.serial + 1;
    stage.request = request;
    act_perform(send_run, end);
}

void rig_publish(unsigned count) {
    while (count--) rig_send(0, (struct amqp_queue_request){.kind = AMQP_REQUEST_PUBLISH});
}

static void terms_run(struct rt_task *task) {
    (void)task;
    stage.watch->told(stage.watch, AMQP_NEWS_TERMS, &rig.record);
}

void rig_change_terms(void) {
    act_perform(terms_run, 0);
}

static void unload_run(struct rt_task *task) {
    (void)task;
    stage.events.lost(stage.options.context, RT_ECLOSED);
}

void rig_unload(void) {
    act_perform(unload_run, 0);
}

struct amqp_queue_stats rig_stats(void) {
    struct amqp_queue_stats stats;
    bool is_open = amqp_queues_stats(&rig.server, rig.record.address.id, &stats);
    assert(is_open);
    return stats;
}

// The rig has no listener.
void broker_listener_count(const struct broker_listener *listener, size_t statistic, int64_t more) {
    (void)listener;
    assert(statistic == AMQP_STATISTIC_DEAD_LETTER_FAILURES && more == 1);
}

// OPENING AND CLOSING

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    static struct broker_config config;
    static struct broker_service service = {.count = 1, .config = &config};
    rig.server = (struct amqp_server){.loop = rt_machine_loop(machine, 0),
                                      .service = &service,
                                      .settings = &rig.settings,
                                      .all = &rig.server};
    amqp_queues_open(&rig.server);
}

void rig_open(uint64_t seed) {
    stage = (struct stage){.program.boot = boot};
    rig = (struct rig){.settings = {.grace_ms = RIG_GRACE_MS,
                                    .ttl_allowance_ms = 2000,
                                    .memory_queue_bytes_max = INT32_MAX,
                                    .memory_queues_bytes = INT32_MAX},
                       .record = {.address = {rt_bytes_of("t/n"), rt_bytes_of("q"), 7},
                                  .topic = rt_bytes_of("topic")},
                       .target_count = RIG_TARGETS,
                       .step_ns = RT_NS_PER_MS,
                       .sim = rt_sim_new(&(struct rt_sim_options){.seed = seed})};
    rig.record.terms = amqp_queue_terms_of(RT_BYTES(NULL, 0), (struct amqp_queue_policies){0});
    rig.record.terms.has_dead_letter_exchange = true;
    rig.node = rt_sim_node_add(rig.sim, "broker", 1, &stage.program);
    rt_sim_start(rig.node);
    rig_wait_ms(1);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    amqp_queues_free(&rig.server);
    stage.is_closed = true;
}

static void on_stopped(struct rt_task *task) {
    (void)task;
    rt_task_init(&stage.closed, on_closed, "rig");
    amqp_queues_close(&rig.server, &stage.closed);
}

static void stop_run(struct rt_task *task) {
    (void)task;
    rig.server.is_stopping = true;
    rt_task_init(&stage.stopped, on_stopped, "rig");
    amqp_queues_stop(&rig.server, &stage.stopped);
}

void rig_close(void) {
    act_perform(stop_run, 0);
    for (unsigned end = 0; end < RIG_ENDS; end++) rig_detach(end, end % 2);
    rig_wait_ms(10);
    assert(stage.is_closed);
    assert(!rt_budget_used(&rig.server.memory_queues) && !rig.server.tenants);
    assert(!rt_budget_used(rt_state_budget(rig.server.loop, NULL)));
    assert(!rt_slab_pool_stats(rt_loop_slabs(rig.server.loop)).in_use_bytes);
    assert(!rt_loop_stats(rig.server.loop).timers_armed);
    rt_sim_free(rig.sim);
}
