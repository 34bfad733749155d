// Deletes the bookies' copies of ledgers that were offloaded long enough ago.
#include <inttypes.h>

#include "broker/storage/log/managed_internal.h"
#include "runtime/log.h"

enum { RELEASES_MAX = sizeof(((struct managed_release *)0)->readable) / sizeof(int64_t) };

static void release_next(struct managed_release *release);

// Whether the ledger has the topic's last entry. Such a ledger stays on the bookies. It becomes the
// record's last ledger when the topic closes, and Pulsar's brokers drop a last ledger that the
// bookies lack.
static bool is_newest(const struct managed_ledger *ledger, int64_t id) {
    return broker_ledger_list_end(&ledger->ledger_list).ledger == id;
}

// Whether the ledger that ends at the ordinal `last` must stay on the bookies.
static bool must_stay_on_bookies(const struct managed_release *release, uint64_t last) {
    uint64_t replayed = release->ledger->replayed_from;
    return (release->kept_from && last >= release->kept_from) || (replayed && last >= replayed);
}

static bool is_due_for_release(const struct managed_release *release,
                               const struct proto_ml_ledger *item) {
    const struct proto_ml_offload *offload = &item->offload;
    if (!offload->complete || offload->bookkeeper_deleted) return false;
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&release->ledger->ledger_list, item->ledger);
    uint64_t last = span ? span->before + span->entries : 0;
    int64_t now_ms = (int64_t)managed_now_ms(release->ledger);
    bool has_waited = release->lag_ms >= 0 && now_ms - offload->time_ms > release->lag_ms;
    return (has_waited || (last && last <= release->due_upto)) &&
           !is_newest(release->ledger, item->ledger) && !must_stay_on_bookies(release, last) &&
           managed_source_tiered(release->ledger->context, item);
}

// THE RECORD

static bool ledgers_mark(struct managed_op *op, struct managed_draft *draft) {
    const struct managed_release *release = rt_container_of(op, struct managed_release, op);
    bool has_changed = false;
    for (size_t i = 0; i < draft->next.ledger_count; i++) {
        struct proto_ml_ledger *item = &draft->ledgers[i];
        bool is_readable = false;
        for (unsigned j = 0; j < release->released; j++)
            is_readable |= release->readable[j] == item->ledger;
        if (!is_readable || !is_due_for_release(release, item)) continue;
        managed_draft_delete(draft, item, true);
        item->offload.bookkeeper_deleted = item->offload.has_bookkeeper_deleted = true;
        has_changed = true;
    }
    return has_changed;
}

static void on_ledgers_marked_released(struct managed_op *op, rt_err err) {
    struct managed_release *release = rt_container_of(op, struct managed_release, op);
    release->done(release, err ? err : release->err);
}

// READING THE COPIES

static void offloaded_copy_check_end(struct managed_release *release, rt_err err) {
    if (!err) release->readable[release->released++] = release->checked;
    if (err && err != RT_ECANCELED &&
        !release->err)  // one line for all, since there may be thousands
        rt_log_warn("managed",
                    "an offloaded ledger stays on the bookies, since its copy in tiered storage "
                    "cannot be read topic=%s ledger=%" PRId64 " err=%s",
                    release->ledger->name, release->checked, rt_err_name(err));
    if (err && !release->err) release->err = err;
    release->stops |= err == RT_EUNREACHABLE;  // so would the other ledgers be
    release_next(release);
}

static void on_offloaded_copy_read(struct ledger_read *read, rt_err err) {
    struct managed_release *release = rt_container_of(read, struct managed_release, read);
    struct managed_source *source = release->open.source;
    release->is_reading = false;
    ledger_read_fini(read);
    source->kind->release(source);
    offloaded_copy_check_end(release, err);
}

static void on_offloaded_copy_opened(struct managed_source_open *open, rt_err err) {
    struct managed_release *release = rt_container_of(open, struct managed_release, open);
    release->opening = NULL;
    if (err) return offloaded_copy_check_end(release, err);
    const struct managed_source_kind *kind = open->source->kind;
    release->is_reading = true;
    if (release->stops && kind->cancel_reads) kind->cancel_reads(open->source);
    (kind->check ? kind->check : kind->read)(open->source, &release->read, on_offloaded_copy_read);
}

static void ledger_check(struct managed_release *release, const struct proto_ml_ledger *item) {
    const struct managed_ledger *ledger = release->ledger;
    const struct managed_source_kind *kind = managed_source_tiered(ledger->context, item);
    release->checked = item->ledger;
    release->read = (struct ledger_read){.first = item->entries - 1, .count_max = 1};
    release->open = (struct managed_source_open){.context = ledger->context,
                                                 .ledger = item,
                                                 .name = ledger->name,
                                                 .offload = ledger->options.offload,
                                                 .done = on_offloaded_copy_opened};
    release->opening = kind;
    kind->open(&release->open);
}

static void release_next(struct managed_release *release) {
    struct managed_ledger *ledger = release->ledger;
    const struct proto_ml_info *info = &ledger->info->info;
    bool goes_on = release->released < RELEASES_MAX && !release->stops && !ledger->lost;
    for (size_t i = 0; i < info->ledger_count && goes_on; i++) {
        const struct proto_ml_ledger *item = &info->ledgers[i];
        if (item->ledger > release->checked && is_due_for_release(release, item))
            return ledger_check(release, item);
    }
    if (release->released)
        managed_ledger_change(ledger, &release->op, ledgers_mark, on_ledgers_marked_released);
    else
        managed_op_end(ledger->context->loop, &release->op, RT_OK);
}

void managed_ledger_release(struct managed_ledger *ledger, struct managed_release *release,
                            managed_release_done_fn *done) {
    *release = (struct managed_release){.lag_ms = release->lag_ms,
                                        .due_upto = release->due_upto,
                                        .kept_from = release->kept_from,
                                        .done = done,
                                        .ledger = ledger,
                                        .op = {.done = on_ledgers_marked_released},
                                        .checked = -1};
    release_next(release);
}

void managed_ledger_release_stop(struct managed_release *release) {
    const struct managed_source_kind *opening = release->opening;
    struct managed_source *source = release->is_reading ? release->open.source : NULL;
    release->stops = true;
    if (opening && opening->cancel_open) opening->cancel_open(&release->open);
    if (source && source->kind->cancel_reads) source->kind->cancel_reads(source);
}

void managed_ledger_replay_from(struct managed_ledger *ledger, uint64_t ordinal) {
    ledger->replayed_from = ordinal;
}

void managed_ledger_set_offload(struct managed_ledger *ledger,
                                const struct offload_settings *offload, bool prefers_bookies) {
    ledger->options.offload = offload;
    ledger->options.prefers_bookies = prefers_bookies;
}
