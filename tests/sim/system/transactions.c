// The part of the oracle that knows transactions, and when one may fail.
#include "tests/sim/system/oracle.h"

enum { CLOCK_SKEW_MS = 100, LONG_TXN_TIMEOUT_MS = 20000 };

static struct transaction transactions[2 * STEPS_MAX];  // a step may begin one in two protocols
static unsigned transaction_count;

// A transaction that times out during a restore shows nothing about that.
uint32_t txn_timeout_ms(void) {
    return has_trait(SURVIVORS) ? LONG_TXN_TIMEOUT_MS : TXN_TIMEOUT_MS;
}

struct transaction *oracle_txn_begin(void) {
    transactions[transaction_count] = (struct transaction){TXN_OPEN, .began_ns = now_ns()};
    return &transactions[transaction_count++];
}

static void txn_apply_acks(const struct transaction *txn, unsigned region) {
    for (struct message *m = messages; m < messages + message_count; m++) {
        for (struct fate *fate = m->in[region].fates; fate < m->in[region].fates + AUDIENCES;
             fate++) {
            if (fate->txn != txn) continue;
            fate->is_done = true;
            fate->stored.is_known = txn->state == TXN_COMMITTED;
        }
    }
}

void oracle_txn_commit(struct transaction *txn) {
    txn->state = TXN_ASKED;
    for (unsigned r = 0; r < run.regions; r++) txn_apply_acks(txn, r);
}

// A time to live or a quota acknowledges a message, which a transaction then cannot do.
static bool txn_may_conflict(const struct transaction *txn, unsigned region) {
    oracle_limits_apply();
    for (struct message *m = messages; m < messages + message_count; m++) {
        for (unsigned a = 0; m->in[region].may_be_dropped && a < AUDIENCES; a++) {
            if (m->in[region].fates[a].txn == txn) return true;
        }
    }
    return false;
}

static bool txn_may_fail(const struct transaction *txn, unsigned region, client_result result) {
    if (now_ns() - txn->began_ns >= MILLISECONDS(txn_timeout_ms() - CLOCK_SKEW_MS)) return true;
    if (txn->is_cut || oracle_is_excused_since(region, txn->began_ns)) return true;
    return result == client_result_of(PROTO_PULSAR_ERR_TRANSACTION_CONFLICT) &&
           txn_may_conflict(txn, region);
}

void oracle_txn_outcome(struct transaction *txn, unsigned region, client_result result,
                        const char *why) {
    trace("transaction %d ends: %s %s", (int)(txn - transactions), client_result_name(result), why);
    if (result && !txn_may_fail(txn, region, result))
        rule_broken("nothing is refused without a reason", "a transaction in %s: %s %s",
                    region_names[region], client_result_name(result), why);
    if (!result && txn->is_cut && txn->state != TXN_ABORTED)
        rule_broken("a restore aborts open transactions", "transaction %d is committed",
                    (int)(txn - transactions));
    run.verdict->cut_transactions += result && txn->is_cut;
    if (result || txn->state != TXN_ASKED) return;
    txn->state = TXN_COMMITTED;
    txn->committed_ns = now_ns();
    txn_apply_acks(txn, region);
}

bool oracle_txn_shows(const struct transaction *txn) {
    struct transaction *own = &transactions[txn - transactions];
    if (txn->state == TXN_ASKED) {
        own->state = TXN_COMMITTED;
        own->committed_ns = now_ns();
    }
    return txn->state == TXN_COMMITTED;
}

void oracle_txns_back_up(void) {
    for (struct transaction *txn = transactions; txn < transactions + transaction_count; txn++)
        txn->may_be_saved = txn->state != TXN_OPEN;
}

void oracle_txn_cut(const struct transaction *txn) {
    transactions[txn - transactions].is_cut |= !txn->may_be_saved;
}
