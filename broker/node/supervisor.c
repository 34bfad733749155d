#include "broker/node/supervisor.h"

#include "broker/http/cluster/roster.h"
#include "broker/node/start_checks.h"

static struct broker_supervisor *supervisor_of(const struct broker_node *node) {
    return rt_container_of(broker_node_owner(node), struct broker_supervisor, node_owner);
}

static void activity_set(struct broker_supervisor *self, enum standby_activity activity) {
    if (self->pair) standby_pair_set_activity(self->pair, activity);
}

// CLOSING THE BROKER

static void on_standby_pair_closed(struct rt_task *task) {
    struct broker_supervisor *self = rt_container_of(task, struct broker_supervisor, step);
    rt_arena_fini(&self->arena);
    rt_defer(rt_machine_loop(self->machine, 0), self->closed);
}

static void supervised_pair_close(struct broker_supervisor *self) {
    struct standby_pair *pair = self->pair;
    self->pair = NULL;
    broker_admin_set_pair(self->options.admin, NULL, NULL);
    rt_task_init(&self->step, on_standby_pair_closed, "broker.pair_closed");
    if (pair) return standby_pair_close(pair, &self->step);
    on_standby_pair_closed(&self->step);
}

static void on_node_closed(struct rt_task *task) {
    struct broker_supervisor *self = rt_container_of(task, struct broker_supervisor, step);
    self->node = NULL;
    self->is_node_closing = false;
    activity_set(self, STANDBY_IDLE);
    if (self->closed) supervised_pair_close(self);
}

static void node_close(struct broker_supervisor *self) {
    if (self->is_node_closing) return;
    self->is_node_closing = true;
    activity_set(self, STANDBY_CHANGING);
    rt_task_init(&self->step, on_node_closed, "broker.node_closed");
    broker_node_close(self->node, &self->step);
}

void broker_supervisor_close(struct broker_supervisor *self, struct rt_task *closed) {
    self->closed = closed;
    self->node ? node_close(self) : supervised_pair_close(self);
}

// OPENING THE BROKER

static void on_node_serving(struct broker_node *node) {
    struct broker_supervisor *self = supervisor_of(node);
    activity_set(self, STANDBY_SERVING);
    self->ready(self, NULL);
}

static void on_node_failed(struct broker_node *node, rt_err err, const char *what) {
    struct broker_supervisor *self = supervisor_of(node);
    self->has_failed = true;
    admin_roster_abandon(self->options.admin);
    self->failed(self, err, what);
}

static rt_err node_open(struct broker_supervisor *self, struct rt_why *why) {
    rt_loop_may_block(rt_machine_loop(self->machine, 0));  // there are no clients yet
    const rt_err err = broker_node_open(self->machine, &self->options, &self->node, why);
    if (!err) activity_set(self, STANDBY_CHANGING);
    return err;
}

// THE PAIR

static void on_standby_pair_changed(struct standby_pair_owner *owner) {
    struct broker_supervisor *self = rt_container_of(owner, struct broker_supervisor, pair_owner);
    const char *hindrance = standby_pair_block_reason(self->pair);
    const bool may_serve = standby_pair_may_serve(self->pair);
    struct rt_why why = {{0}};
    if (self->closed || self->has_failed) return;
    broker_admin_set_pair(self->options.admin, &self->guest, hindrance);
    if (self->node && !may_serve) node_close(self);
    if (self->node) return;
    if (hindrance && hindrance != self->hindrance) self->ready(self, hindrance);
    self->hindrance = hindrance;
    const rt_err err = may_serve ? node_open(self, &why) : RT_OK;
    self->has_failed = err != RT_OK;
    if (err) self->failed(self, err, why.text);
}

static void standby_pair_request_answer(struct broker_admin_guest *guest,
                                        struct rt_http_request *request) {
    standby_pair_answer(rt_container_of(guest, struct broker_supervisor, guest)->pair, request);
}

static void standby_pair_report_answer(struct broker_admin_guest *guest,
                                       struct rt_http_request *request) {
    standby_pair_report(rt_container_of(guest, struct broker_supervisor, guest)->pair, request);
}

static void pair_metrics_print(struct broker_admin_guest *guest, struct rt_buf *out) {
    standby_pair_metrics_print(rt_container_of(guest, struct broker_supervisor, guest)->pair, out);
}

// A standby's start makes the same checks as a broker's, since one that could not serve after its
// promotion is of no use.
static rt_err pair_open(struct broker_supervisor *self, struct rt_why *why) {
    const struct broker_node_options *node = &self->options;
    const struct standby_pair_options options = {.config = node->config,
                                                 .broker = admin_broker_id(node->admin),
                                                 .url = node->config->authenticates
                                                            ? admin_web_tls_url(node->admin)
                                                            : admin_any_web_url(node->admin),
                                                 .release = node->version,
                                                 .is_alone = node->is_alone,
                                                 .owner = &self->pair_owner,
                                                 .planted_bugs = self->planted_bugs};
    struct broker_auth *auth = NULL;
    rt_err err = broker_start_check_now(self->machine, node->config, &auth, why);
    if (err) return err;
    broker_auth_close(auth);
    self->pair_owner.changed = on_standby_pair_changed;
    self->guest = (struct broker_admin_guest){.answer = standby_pair_request_answer,
                                              .report = standby_pair_report_answer,
                                              .metrics_print = pair_metrics_print};
    err = standby_pair_open_now(rt_machine_loop(self->machine, 0), &options, &self->pair, why);
    if (!err) broker_admin_set_pair(node->admin, &self->guest, NULL);
    return err;
}

rt_err broker_supervisor_open(struct broker_supervisor *self, struct rt_machine *machine,
                              const struct broker_node_options *options, struct rt_why *why) {
    struct broker_node_options *own = &self->options;
    self->machine = machine;
    self->node_owner.name = "broker";
    *own = *options;
    own->listen = rt_arena_optional_text(&self->arena, options->listen);
    own->listen_tls = rt_arena_optional_text(&self->arena, options->listen_tls);
    own->host = rt_arena_optional_text(&self->arena, options->host);
    own->version = rt_arena_optional_text(&self->arena, options->version);
    own->serving = on_node_serving;
    own->failed = on_node_failed;
    own->owner = &self->node_owner;
    const rt_err err =
        own->config->standby.key_file[0] ? pair_open(self, why) : node_open(self, why);
    if (err) rt_arena_fini(&self->arena);
    return err;
}
