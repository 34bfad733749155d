#include "bookie/client/autorecovery/check.h"

#include "bookie/client/autorecovery/copy.h"
#include "runtime/log.h"

static void lacking_note(const struct segment_probe *probe, int64_t entry, const char *result) {
    struct segment_check *check = probe->check;
    const struct rt_bytes *bookie = &check->ensemble[probe->slot];
    if (check->lacking & ledger_slot_bit(probe->slot)) return;
    check->lacking |= ledger_slot_bit(probe->slot);
    rt_log_warn("autorecovery",
                "a bookie did not return an entry that it should have ledger=%lld entry=%lld "
                "bookie=%.*s result=%s",
                (long long)check->ledger, (long long)entry, (int)bookie->size,
                (const char *)bookie->data, result);
}

// The first entry from `entry` on that the bookie should have. An entry is in write_quorum
// consecutive slots, one further with each entry, so the loop ends within ensemble_size steps.
static int64_t expected_from(const struct segment_check *check, unsigned slot, int64_t entry) {
    while (!(ledger_write_set(&check->shape, entry) & ledger_slot_bit(slot))) entry++;
    return entry;
}

// The first entry that the bookie should have and has not listed; above last_listed if there is
// none.
static int64_t first_unlisted(const struct segment_probe *probe, const struct rt_buf *groups) {
    const struct segment_check *check = probe->check;
    const struct proto_bk_entry_group *group = (const void *)groups->data;
    int64_t next = probe->entry;
    for (size_t i = 0; i < groups->size / sizeof(*group); i++) {
        for (int64_t start = group[i].first;; start += group[i].period) {
            if (next < start || next > check->last_listed) return next;
            if (next - start < group[i].size)
                next = expected_from(check, probe->slot, start + group[i].size);
            if (start >= group[i].last) break;
        }
    }
    return next;
}

static void listed(struct bookies_op *op, enum bookies_result result,
                   const struct bookies_answer *answer) {
    const struct segment_probe *probe = rt_container_of(op, struct segment_probe, op);
    struct segment_check *check = probe->check;
    struct rt_buf groups = {0};
    if (result == BOOKIES_OK && proto_bk_entry_groups_decode(answer->entries, &groups))
        result = BOOKIES_FAILED;
    int64_t entry = result == BOOKIES_OK ? first_unlisted(probe, &groups) : probe->entry;
    if (entry <= check->last_listed)
        lacking_note(probe, entry, result == BOOKIES_OK ? "unlisted" : bookies_result_name(result));
    rt_buf_fini(&groups);
    if (--check->unanswered == 0) check->done(check);
}

static void probed(struct bookies_op *op, enum bookies_result result,
                   const struct bookies_answer *answer) {
    const struct segment_probe *probe = rt_container_of(op, struct segment_probe, op);
    struct segment_check *check = probe->check;
    struct proto_entry entry;
    bool is_seen =
        result == BOOKIES_OK && proto_entry_open(&check->keys, rt_slice_bytes(answer->body),
                                                 check->ledger, probe->entry, &entry) == RT_OK;
    if (result == BOOKIES_OK && !is_seen)
        bookies_blame(check->access->bookies, check->ensemble[probe->slot]);
    if (!is_seen)
        lacking_note(probe, probe->entry,
                     result == BOOKIES_OK ? "damaged" : bookies_result_name(result));
    if (--check->unanswered == 0) check->done(check);
}

static void probe(struct segment_check *check, enum proto_bk_kind kind, unsigned slot,
                  int64_t entry) {
    struct segment_probe *one = &check->probes[check->unanswered++];
    bool reads = kind == PROTO_BK_READ;
    *one = (struct segment_probe){.check = check, .slot = slot, .entry = entry};
    bookies_send(check->access->bookies, &one->op, check->ensemble[slot],
                 &(struct bookies_request){.kind = kind,
                                           .ledger = check->ledger,
                                           .entry = reads ? entry : 0,
                                           .timeout_ms = reads ? 0 : check->list_timeout_ms},
                 reads ? probed : listed);
}

static void slot_probe(struct segment_check *check, unsigned slot) {
    const struct bookie_registration *bookie =
        bookie_registry_find(check->access->registry, check->ensemble[slot]);
    int64_t first = expected_from(check, slot, check->first), last = check->last;
    uint64_t bit = ledger_slot_bit(slot);
    if (!bookie) {
        check->lacking |= bit;
        return;
    }
    while (first <= last && !(ledger_write_set(&check->shape, last) & bit)) last--;
    if (first <= last) probe(check, PROTO_BK_READ, slot, first);
    if (first < last && !check->is_open) probe(check, PROTO_BK_READ, slot, last);
    if (first < check->last_listed && bookie->lists_entries)
        probe(check, PROTO_BK_LIST_ENTRIES, slot, first);
}

static void slots_probe(struct segment_check *check) {
    for (unsigned slot = 0; slot < check->shape.ensemble_size; slot++) slot_probe(check, slot);
    if (!check->unanswered) check->done(check);
}

static void next_entry_read(struct ledger_read *read, rt_err err) {
    struct segment_check *check = rt_container_of(read, struct segment_check, next);
    ledger_read_fini(read);
    check->last += !err;
    check->err = err == RT_ENOTFOUND ? RT_OK : err;
    check->is_inconclusive = err == RT_ETIMEDOUT || err == RT_EBUSY;
    ledger_free(check->open.ledger);
    slots_probe(check);
}

// Each add carries the LAC of the entries before it, so bookies of an idle writer may have one
// entry above the LAC that they know.
static void lac_known(struct ledger_open *open, rt_err err) {
    struct segment_check *check = rt_container_of(open, struct segment_check, open);
    check->err = err;
    check->is_inconclusive = err != RT_OK;
    if (err) return check->done(check);
    check->last = ledger_last_confirmed(open->ledger);
    // The writer may have begun another segment since the metadata were read.
    const struct proto_ledger_metadata *now = ledger_metadata(open->ledger);
    bool is_same = now->segments[now->segment_count - 1].first_entry == check->first;
    if (is_same && check->shape.write_quorum == check->shape.ack_quorum)
        check->last_listed = check->last;
    if (ledger_metadata(open->ledger)->state == PROTO_LEDGER_CLOSED) {
        ledger_free(open->ledger);
        return slots_probe(check);
    }
    check->next =
        (struct ledger_read){.first = check->last + 1, .count_max = 1, .takes_unconfirmed = true};
    ledger_read(open->ledger, &check->next, next_entry_read);
}

static void start_fire(struct rt_timer *timer) {
    struct segment_check *check = rt_container_of(timer, struct segment_check, start);
    check->last_listed = check->is_open ? -1 : check->last;
    if (!check->is_open) return slots_probe(check);
    ledger_open(check->access->ledgers, &check->open, check->ledger, check->password, LEDGER_FOLLOW,
                lac_known);
}

int64_t segment_last(const struct proto_ledger_metadata *metadata, size_t segment) {
    return segment + 1 == metadata->segment_count ? metadata->last_entry
                                                  : metadata->segments[segment + 1].first_entry - 1;
}

void segment_check_start(struct segment_check *check, struct ledger_access *access, int64_t ledger,
                         const struct proto_ledger_metadata *metadata, size_t segment,
                         void (*done)(struct segment_check *check)) {
    *check = (struct segment_check){.done = done,
                                    .access = access,
                                    .ledger = ledger,
                                    .first = metadata->segments[segment].first_entry,
                                    .last = segment_last(metadata, segment),
                                    .list_timeout_ms = entry_list_timeout_ms(metadata),
                                    .shape = ledger_shape_of(metadata),
                                    .ensemble = metadata->segments[segment].bookies,
                                    .password = metadata->password,
                                    .is_open = metadata->state != PROTO_LEDGER_CLOSED &&
                                               segment + 1 == metadata->segment_count};
    proto_ledger_keys_of(&check->keys, metadata);
    rt_timer_init(&check->start, access->loop, start_fire, "autorecovery.check");
    rt_timer_after(&check->start, 0);
}
