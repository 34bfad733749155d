// The end of a managed ledger: closed by its broker, or lost to another one.
#include "broker/storage/log/pages/internal.h"
#include "runtime/log.h"

// LOSING THE TOPIC

struct losing {
    struct rt_task task;
    struct managed_ledger *ledger;
};

static void topic_loss_report(struct rt_task *task) {
    struct losing *losing = rt_container_of(task, struct losing, task);
    struct managed_ledger *ledger = losing->ledger;
    rt_free(losing);
    struct managed_events *events = ledger->options.events;
    ledger->is_losing = false;
    managed_appends_fail(ledger, ledger->lost);
    if (events && !ledger->is_closing) events->lost(events, ledger->lost);
    managed_run_later(ledger);
}

void managed_topic_lost(struct managed_ledger *ledger, rt_err err) {
    if (ledger->lost) return;
    ledger->lost = err;
    if (err == RT_ETOOBIG)
        rt_log_warn("managed", "a pending entry is above the limit of a bookie now topic=%s err=%s",
                    ledger->name, rt_err_name(err));
    else
        rt_log_warn("managed", "another broker owns the topic now topic=%s err=%s", ledger->name,
                    rt_err_name(err));
    ledger->is_losing = true;
    struct losing *losing = RT_NEW(struct losing);
    losing->ledger = ledger;
    rt_task_init(&losing->task, topic_loss_report, "managed.lost");
    rt_defer(ledger->context->loop, &losing->task);
}

void managed_lose_if_suspended(struct managed_ledger *ledger) {
    const struct ledger_store *store = ledger->context->store;
    if (store && ledger_store_is_suspended(store)) managed_topic_lost(ledger, RT_ELOCKED);
}

// CLOSING

static void managed_free(struct managed_ledger *ledger) {
    rt_flush_forget(ledger->context->loop, &ledger->run);
    rt_timer_cancel(&ledger->retry);
    rt_timer_cancel(&ledger->wait_limit);
    managed_read_cache_clear(ledger, false);  // it is counted through the tail
    managed_tail_fini(&ledger->tail);
    managed_tenant_leave(ledger);
    managed_page_cache_clear(ledger, false);
    managed_pages_free(ledger);
    managed_info_free(ledger->info);
    broker_ledger_list_fini(&ledger->ledger_list);
    managed_job_state_free(ledger);
    rt_free(ledger->ties);
    rt_buf_fini(&ledger->intent_policy);
    rt_free(ledger->path);
    rt_free(ledger);
}

void managed_close_lost(struct managed_ledger *ledger) {
    managed_close_queue_leave(ledger->context->close_queue, &ledger->close_ticket);
    if (ledger->is_losing || ledger->mirror || !rt_list_is_empty(&ledger->sent)) return;
    if (ledger->current) {  // it was not closed: the topic's next owner recovers it
        managed_handle_release(ledger->current);
        ledger->current = NULL;
    }
    if (!managed_disposal_end(ledger)) return;
    if (!managed_deletions_end(ledger) || !managed_handles_close(ledger)) return;
    if (!managed_shadow_end(ledger)) return;
    if (ledger->closed) rt_defer(ledger->context->loop, ledger->closed);
    managed_free(ledger);
}

static void on_final_record_written(struct managed_ledger *ledger, rt_err err) {
    if (err)
        rt_log_warn("managed", "closed without storing the end of the last ledger topic=%s err=%s",
                    ledger->name, rt_err_name(err));
    ledger->lost = RT_ECLOSED;
    ledger->job = MANAGED_JOB_NONE;
    managed_close_lost(ledger);
}

// Skips the write while other topics wait to close, which halves the writes of a large stop. The
// next owner reads the last ledger's end from that ledger's metadata anyway.
void managed_close_record_write(struct managed_ledger *ledger, rt_err err) {
    struct managed_draft draft;
    bool others_wait =
        managed_close_queue_has_waiting(ledger->context->close_queue, MANAGED_CLOSE_LEDGER);
    if (err || !ledger->has_closed || others_wait) return on_final_record_written(ledger, err);
    managed_draft_begin(ledger, &draft);
    managed_draft_write(&draft, on_final_record_written);
}

void managed_ledger_close(struct managed_ledger *ledger, struct rt_task *closed) {
    assert(!ledger->is_closing && closed);
    ledger->is_closing = true;
    ledger->closed = closed;
    managed_run_later(ledger);
}
