// Handles a report on the loop of its partition. It creates or deletes one subscription at a time,
// and examines the topic again after each.
#include "broker/service/holds/holds.h"

#include <stdlib.h>

#include "broker/features/holds/holds.h"
#include "broker/topic/topic.h"

struct visit {
    struct broker_remote_request *request;
    struct broker_hold_report report;
    struct rt_arena arena;
    struct broker_topic *topic;  // held; NULL: not loaded yet
    size_t found_dependents;     // the first ones of the report exist
    struct broker_wait wait;
    struct broker_ending ending;
    struct managed_op flush;
    bool has_flushed;
};

static const struct broker_ledger_list *ledger_list_of(const struct visit *visit) {
    return managed_ledger_spans(visit->topic->log);
}

// THE END

static void visit_free(struct visit *visit) {
    if (visit->topic) broker_topic_drop(visit->topic);
    rt_arena_fini(&visit->arena);
    rt_free(visit);
}

static void visit_refuse(struct visit *visit, enum broker_reason reason, const char *why) {
    broker_remote_answer(visit->request, &(struct broker_refusal){reason, why}, RT_BYTES(NULL, 0));
    visit_free(visit);
}

static void visit_reply(struct visit *visit, struct broker_hold_answer answer) {
    struct rt_buf bytes = {0};
    broker_hold_answer_encode(&answer, &bytes);
    broker_remote_answer(visit->request, NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    visit_free(visit);
}

// CREATING AND DELETING

static void hold_report_apply_step(struct visit *visit);

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    if (err) return visit_refuse(visit, BROKER_REASON_STORAGE, "A subscription was not created");
    hold_report_apply_step(visit);
}

static void subscription_create(struct visit *visit, struct rt_bytes name, uint64_t start) {
    visit->wait = (struct broker_wait){.done = on_subscription_created};
    broker_topic_cursor_open(visit->topic, name, start, &visit->wait);
}

static void on_subscription_deleted(struct broker_ending *ending, rt_err err) {
    struct visit *visit = rt_container_of(ending, struct visit, ending);
    if (err) return visit_refuse(visit, BROKER_REASON_STORAGE, "A subscription was not deleted");
    hold_report_apply_step(visit);
}

static void subscription_delete(struct visit *visit, struct broker_subscription *subscription) {
    if (subscription->is_fenced)
        return visit_refuse(visit, BROKER_REASON_NOT_READY, "A subscription is being changed");
    visit->ending.done = on_subscription_deleted;
    broker_subscription_disconnect(subscription);
    broker_topic_unsubscribe(subscription, &visit->ending);
}

// DEPENDENTS

// Returns the first dependent at or after `at` in the table, or NULL.
static struct broker_subscription *next_dependent_subscription(const struct visit *visit,
                                                               struct broker_subscription *at) {
    const struct rt_bytes hold = visit->report.name;
    for (; at; at = at->hh.next) {
        if (rt_bytes_starts_with(rt_bytes_of(at->name), hold) &&
            at->name[hold.size] == BROKER_DEPENDENT_SIGN)
            break;
    }
    return at;
}

static int number_compare(const void *number, const void *dependent) {
    uint64_t a = *(const uint64_t *)number;
    uint64_t b = ((const struct broker_dependent *)dependent)->number;
    return (a > b) - (a < b);
}

static struct broker_subscription *unlisted_dependent_find(const struct visit *visit) {
    const struct broker_hold_report *report = &visit->report;
    struct broker_subscription *at = report->dependent_limit ? visit->topic->subscriptions : NULL;
    for (; (at = next_dependent_subscription(visit, at)) != NULL; at = at->hh.next) {
        uint64_t number = strtoull(at->name + report->name.size + 1, NULL, 10);
        bool is_listed =
            report->dependent_count && bsearch(&number, report->dependents, report->dependent_count,
                                               sizeof(*report->dependents), number_compare);
        if (!is_listed && number < report->dependent_limit) break;
    }
    return at;
}

// Starts to create a listed dependent that is missing. Returns false if all exist.
static bool missing_dependent_create(struct visit *visit, uint64_t held_from) {
    struct rt_buf name = {0};
    bool is_missing = false;
    while (!is_missing && visit->found_dependents < visit->report.dependent_count) {
        const struct broker_dependent *item = &visit->report.dependents[visit->found_dependents++];
        rt_buf_clear(&name);
        broker_dependent_name(visit->report.name, item, &name);
        is_missing = !broker_topic_subscription(visit->topic, rt_buf_bytes(&name));
        uint64_t start =
            item->starts_at_end ? broker_ledger_list_last(ledger_list_of(visit)) : held_from;
        if (is_missing) subscription_create(visit, rt_buf_bytes(&name), start);
    }
    rt_buf_fini(&name);
    return is_missing;
}

static bool dependents_have_passed(const struct visit *visit, uint64_t ordinal) {
    struct broker_subscription *at = visit->topic->subscriptions;
    for (; (at = next_dependent_subscription(visit, at)) != NULL; at = at->hh.next) {
        if (broker_subscription_acks(at)->done < ordinal) return false;
    }
    return true;
}

// THE HOLD

// After a restore a holder may report a ledger beyond the topic's last one. Such a position
// releases no entry.
static uint64_t reported_ordinal(const struct visit *visit) {
    const struct broker_ledger_list *spans = ledger_list_of(visit);
    const struct proto_ml_position position = visit->report.position;
    bool is_unknown = spans->count && position.entry >= 0 &&
                      position.ledger > broker_ledger_list_at(spans, spans->count - 1)->ledger;
    return is_unknown ? 0 : broker_ordinal_upto(spans, position);
}

static void hold_move(const struct visit *visit, struct broker_subscription *subscription,
                      struct broker_hold *hold) {
    const struct broker_hold_report *report = &visit->report;
    uint64_t lowest = UINT64_MAX;
    bool are_all_leaving = true;
    hold->holders[report->holder] =
        (struct broker_holder){.ordinal = reported_ordinal(visit),
                               .has_reported = true,
                               .is_leaving = report->is_leaving && !report->delays_end};
    for (uint32_t i = 0; i < hold->count; i++) {
        if (hold->holders[i].ordinal < lowest) lowest = hold->holders[i].ordinal;
        are_all_leaving &= hold->holders[i].is_leaving;
    }
    if (!subscription->is_fenced && lowest > broker_subscription_acks(subscription)->done)
        (void)broker_subscription_pass(subscription, lowest);
    if (!hold->has_end) hold->end = broker_ledger_list_last(ledger_list_of(visit));
    hold->has_end = are_all_leaving;
    hold->is_over =
        hold->has_end && lowest >= hold->end && dependents_have_passed(visit, hold->end);
}

static void on_hold_cursor_flushed(struct managed_op *op, rt_err err) {
    struct visit *visit = rt_container_of(op, struct visit, flush);
    if (err) return visit_refuse(visit, BROKER_REASON_STORAGE, "The hold was not stored");
    visit->has_flushed = true;
    hold_report_apply_step(visit);
}

static void hold_create(struct visit *visit) {
    const struct broker_hold_report *report = &visit->report;
    const struct broker_ledger_list *spans = ledger_list_of(visit);
    if (report->is_leaving) return visit_reply(visit, (struct broker_hold_answer){0});
    uint64_t start = report->starts_at_position ? broker_ordinal_upto(spans, report->position)
                                                : broker_ledger_list_last(spans);
    uint64_t ticket = broker_holds_ticket(visit->topic);
    if (report->ticket == ticket) return subscription_create(visit, report->name, start);
    visit_reply(visit, (struct broker_hold_answer){.position = broker_position_of(spans, start),
                                                   .ticket = ticket});
}

// Creates missing dependents before it applies the report, so the hold cannot move past entries
// that they need.
static void hold_report_apply_step(struct visit *visit) {
    const struct broker_hold_report *report = &visit->report;
    if (visit->topic->state != BROKER_TOPIC_READY)
        return visit_refuse(visit, BROKER_REASON_NOT_READY, "The topic is being closed");
    struct broker_subscription *own = broker_topic_subscription(visit->topic, report->name);
    if (!own) return hold_create(visit);
    struct broker_hold *hold = broker_hold_ensure(own, report->holders);
    hold->is_over &= report->is_leaving && !report->delays_end;
    if (!hold->is_over && missing_dependent_create(visit, broker_subscription_acks(own)->done))
        return;
    hold_move(visit, own, hold);
    // Stores the cursor before deleting the hold. Holders forget their positions once the deletion
    // has begun, and a crash may undo the deletion.
    if (hold->is_over && !visit->has_flushed)
        return managed_cursor_flush(own->cursor, &visit->flush, on_hold_cursor_flushed);
    struct broker_subscription *spare =
        hold->is_over ? next_dependent_subscription(visit, visit->topic->subscriptions)
                      : unlisted_dependent_find(visit);
    if (spare || hold->is_over) return subscription_delete(visit, spare ? spare : own);
    const struct broker_hold_answer answer = {
        .exists = true,
        .is_next_silent = !hold->holders[(report->holder + 1) % hold->count].has_reported,
        .position = broker_position_of(ledger_list_of(visit), broker_subscription_acks(own)->done)};
    visit_reply(visit, answer);
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct visit *visit = rt_container_of(wait, struct visit, wait);
    if (err == RT_ENOTFOUND) return visit_reply(visit, (struct broker_hold_answer){0});
    if (err) return visit_refuse(visit, broker_reason_of(err), wait->why);
    visit->topic = wait->topic;
    broker_topic_hold(visit->topic);
    if (visit->report.is_leaving) broker_holds_end_ticket(visit->topic);
    hold_report_apply_step(visit);
}

// A missing topic is created only if it is a partition that its partitioned topic includes.
static void hold_report_serve(struct broker_remote_request *request) {
    struct visit *visit = RT_NEW(struct visit);
    visit->request = request;
    if (!broker_hold_report_decode(request->bytes, &visit->arena, &visit->report) ||
        !request->topic->is_persistent || broker_topic_is_internal(request->topic))
        return visit_refuse(visit, BROKER_REASON_NOT_ALLOWED, "The topic cannot have this hold");
    visit->wait = (struct broker_wait){
        .done = on_topic_loaded, .is_explicit = true, .is_of_replicator = true};
    broker_topic_get(request->service->topics, request->topic, &visit->wait,
                     request->topic->partition >= 0 && !visit->report.is_leaving);
}

void broker_holds_serve(struct broker_service *service) {
    broker_remote_handler_add(service, &(struct broker_remote_handler){.name = BROKER_HOLDS_HANDLER,
                                                                       .run = hold_report_serve});
}
