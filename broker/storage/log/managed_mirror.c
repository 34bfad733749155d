// Mirroring: copies entries to the next ledger while it is unknown whether the topic's record names
// that ledger.
//
// A full ledger is replaced by writing the next one into the record. If the metadata service does
// not answer, a broker that takes over the topic may find the old record or the new one. Pulsar's
// brokers recover only the record's last ledger. So each entry is appended to both ledgers, and is
// acknowledged when both have it.
//
// The entry keeps its position in the current ledger. For that, the record marks the next ledger as
// a possible mirror, and managed_open.c also recovers the ledger before a marked one. If that
// ledger has more entries than the record says, mirroring had begun. A mirror never becomes the
// current ledger, so it has no confirmed entry of its own and is dropped. Pulsar's brokers would
// keep the mirror, which would give its entries new positions. So while one of them is registered,
// appends wait instead.
#include "broker/storage/log/managed_internal.h"
#include "runtime/log.h"

struct managed_mirror {
    struct managed_ledger *owner;
    struct ledger *ledger;
    uint64_t sent, stored, failed;
    rt_err failure;
    bool is_unneeded;  // the record does not name the next ledger
    void (*ended)(struct managed_ledger *ledger);
};

struct copy {
    struct ledger_add add;
    struct managed_mirror *mirror;
};

void managed_mirror_begin(struct managed_ledger *ledger, struct ledger *next) {
    rt_log_warn("managed",
                "the metadata service is slow, so entries are stored in two ledgers "
                "topic=%s",
                ledger->name);
    ledger->mirror = RT_NEW(struct managed_mirror);
    *ledger->mirror = (struct managed_mirror){.owner = ledger, .ledger = next};
}

// Clears the copy numbers of the appends, which are valid for this mirror only.
static void copy_numbers_clear(const struct rt_list *adds) {
    rt_list_each (node, adds) rt_container_of(node, struct managed_add, link)->copy = 0;
}

void managed_mirror_finish_if_due(struct managed_ledger *ledger) {
    struct managed_mirror *mirror = ledger->mirror;
    if (!mirror || !mirror->ended || mirror->sent > mirror->stored + mirror->failed) return;
    if (!mirror->is_unneeded && !rt_list_is_empty(&ledger->sent)) return;
    void (*ended)(struct managed_ledger *) = mirror->ended;
    copy_numbers_clear(&ledger->sent);
    copy_numbers_clear(&ledger->queue);
    copy_numbers_clear(&ledger->again);
    ledger->mirror = NULL;
    rt_free(mirror);
    ended(ledger);
}

void managed_mirror_end(struct managed_ledger *ledger, bool is_unneeded,
                        void (*ended)(struct managed_ledger *ledger)) {
    ledger->mirror->is_unneeded = is_unneeded;
    ledger->mirror->ended = ended;
    managed_run_later(ledger);
}

static void on_copy_appended(struct ledger_add *add, rt_err err) {
    struct copy *copy = rt_container_of(add, struct copy, add);
    struct managed_mirror *mirror = copy->mirror;
    rt_free(copy);
    if (err) {
        mirror->failure = err;
        mirror->failed++;
    } else {
        mirror->stored++;
    }
    managed_run_later(mirror->owner);
}

rt_err managed_mirror_append(struct managed_ledger *ledger, struct managed_add *add) {
    struct managed_mirror *mirror = ledger->mirror;
    if (!mirror || mirror->is_unneeded || add->copy) return RT_OK;
    struct copy *copy = RT_NEW(struct copy);
    copy->mirror = mirror;
    rt_err err = ledger_append(mirror->ledger, &copy->add, add->payload, on_copy_appended);
    if (!err) add->copy = ++mirror->sent;
    if (!err) return RT_OK;
    rt_free(copy);
    if (err == RT_EBUSY || err == RT_ETOOBIG) return err;
    mirror->failure = err;
    return RT_EBUSY;
}

bool managed_mirror_is_open(const struct managed_ledger *ledger) {
    const struct managed_mirror *mirror = ledger->mirror;
    return mirror && !mirror->failure && !mirror->ended;
}

enum managed_copy managed_mirror_copy_state(const struct managed_ledger *ledger,
                                            const struct managed_add *add) {
    const struct managed_mirror *mirror = ledger->mirror;
    if (!mirror || mirror->is_unneeded || add->copy <= mirror->stored) return MANAGED_COPY_STORED;
    return add->copy <= mirror->stored + mirror->failed ? MANAGED_COPY_FAILED
                                                        : MANAGED_COPY_PENDING;
}
