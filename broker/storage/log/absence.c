#include <inttypes.h>

#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/thinning.h"
#include "runtime/log.h"

// An absence expires after this time. Waiting readers retry sooner, even if the store hangs each
// time.
enum { FORGOTTEN_MS = 90000 };

const char *managed_absence_text(rt_err err) {
    switch (err) {
    case RT_ENOTFOUND: return "neither a bookie nor tiered storage has it";
    case RT_ECORRUPT: return "it is damaged in all copies";
    case RT_EUNSUPPORTED:
        return "its copy in tiered storage is archived, or has a format that is not supported";
    case RT_EACCESS: return "its storage denies access";
    case RT_EINVAL: return "its bucket or folder does not exist, or the settings are wrong";
    default: return "its storage is not available";
    }
}

const struct managed_absence *managed_ledger_absence(const struct managed_ledger *ledger) {
    const struct managed_absence *absence = &ledger->absence;
    if (managed_ledger_has_dropped(ledger, absence->ordinal)) return NULL;
    return managed_now_ms(ledger) - absence->last_ms < FORGOTTEN_MS ? absence : NULL;
}

static void absence_begin(struct managed_ledger *ledger, uint64_t ordinal, rt_err err) {
    struct managed_absence *absence = &ledger->absence;
    bool is_news = !managed_ledger_absence(ledger);
    if (!is_news && ordinal > absence->ordinal) return;
    if (is_news) {
        const struct proto_ml_position at = broker_position_of(&ledger->ledger_list, ordinal);
        rt_log_warn("managed",
                    "readers wait for an entry topic=%s entry=%" PRId64 ":%" PRId64 " err=%s: %s%s",
                    ledger->name, at.ledger, at.entry, rt_err_name(err), managed_absence_text(err),
                    err == RT_ENOTFOUND ? "; autoSkipNonRecoverableData=true gives it up" : "");
    }
    absence->ordinal = ordinal;
    absence->err = err;
    absence->last_ms = managed_now_ms(ledger);
}

static void absence_end(const struct managed_read *read) {
    struct managed_ledger *ledger = read->ledger;
    uint64_t ordinal = ledger->absence.ordinal;
    if (ordinal < read->first || ordinal - read->first >= read->count) return;
    if (managed_ledger_absence(ledger))
        rt_log_info("managed", "the entry that readers waited for is back topic=%s", ledger->name);
    ledger->absence = (struct managed_absence){0};
}

static bool is_offloaded(const struct managed_read *read) {
    int64_t id = broker_position_of(&read->ledger->ledger_list, read->first).ledger;
    const struct proto_ml_ledger *row = managed_ledger_row(read->ledger, id);
    return row ? row->offload.complete : managed_ledger_page(read->ledger, id) != NULL;
}

rt_err managed_absence_judge(struct managed_read *read, rt_err err) {
    struct managed_ledger *ledger = read->ledger;
    uint64_t trimmed = broker_ledger_list_first(&ledger->ledger_list);
    if (!err) absence_end(read);
    if (!err || err == RT_ECANCELED) return err;
    uint64_t gone =
        read->first <= trimmed ? trimmed : managed_ledger_thinned_upto(ledger, read->first);
    if (gone >= read->first) {
        read->gone = gone;
        return RT_ENOTFOUND;
    }
    if (err == RT_ENOTFOUND && !read->source) return err;  // not written yet
    bool is_passed = err == RT_ENOTFOUND || err == RT_ECORRUPT || err == RT_EUNSUPPORTED;
    bool is_final = err == RT_ECORRUPT && !is_offloaded(read);
    if (is_passed && (is_final || !ledger->context->awaits_absent)) return err;
    absence_begin(ledger, read->first, err);
    // If the store refuses the broker, the client must not see that as its own refusal.
    bool is_refusal = (err == RT_EACCESS || err == RT_EINVAL) && ledger->context->awaits_absent;
    if (!is_passed && !is_refusal) return err;
    read->withheld = err;
    read->withheld_gone = read->gone;
    read->gone = 0;
    return RT_EUNREACHABLE;
}
