// The features, configuration and queues of a run with AMQP.
#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/amqp/applications.h"
#include "tests/sim/system/amqp/streams.h"
#include "tests/sim/system/oracle.h"

#define RECORDS "/admin/listener-records/" SPACE "/amqp"

enum { REPLICATION_ONE_IN = 7, ONE_BROKER_ONE_IN = 3, SMALL_MEMORY_OF = 5, PLAN_STEPS_MAX = 28 };

static unsigned lasting_records;

// Most seeds get a second broker, so that queues move. Few get a second region, which has no
// clients and doubles the cost of a run.
void amqp_plan_draw(struct plan *plan, uint64_t seed) {
    static const enum feature of_other_clients[] = {PARTITIONS,
                                                    BATCHES,
                                                    CHUNKS,
                                                    SCHEMAS,
                                                    TRANSACTIONS,
                                                    REPLICATED_SUBSCRIPTIONS,
                                                    GLOBAL_POLICIES,
                                                    SHADOWS,
                                                    KEY_SHARED,
                                                    NNG,
                                                    FETCHES,
                                                    MACHINES,
                                                    PROXY};
    plan_draw_features(
        plan, seed, WITH(AMQP) | WITH(LINKS) | (seed % ONE_BROKER_ONE_IN ? WITH(TWO_BROKERS) : 0));
    for (unsigned i = 0; i < COUNT_OF(of_other_clients); i++)
        plan_remove_feature(plan, of_other_clients[i]);
    if (seed % REPLICATION_ONE_IN) plan_remove_feature(plan, REPLICATION);
    plan_draw_steps(plan, amqp_act_rows, amqp_act_row_count);
    // A fault suspends the rules of moves for most of a run, so half of the plans have none.
    unsigned kept = 0;
    for (unsigned i = 0; i < plan->step_count && kept < PLAN_STEPS_MAX; i++) {
        if (seed % 2 || !plan->steps[i].act->is_local) plan->steps[kept++] = plan->steps[i];
    }
    plan->step_count = kept;
}

int amqp_flags_add(const char **flags) {
    int count = 0;
    if (!uses(AMQP)) return 0;
    flags[count++] = "--amqpListeners=amqp://0.0.0.0:5672";
    // A queue in memory goes to storage at an eighth of this.
    if (run.plan->seed % SMALL_MEMORY_OF < SMALL_MEMORY_OF - 1)
        flags[count++] = "--geminga.amqpMemoryQueuesBytes=24K";
    return count;
}

void amqp_records_count(void) {
    lasting_records = tool_count_records(EAST, RECORDS);
    if (lasting_records < FLOWS) rule_broken("exchanges are stored", "%u records", lasting_records);
}

void amqp_records_find_lack(struct lack *lack) {
    const unsigned count = tool_count_records(EAST, RECORDS);
    if (count != lasting_records)
        lack_note(lack, "a closed connection leaves no record", "%u records have become %u",
                  lasting_records, count);
}

static void flows_declare(const struct step *step) {
    (void)step;
    for (unsigned f = 0; f < FLOWS; f++)
        flow_declare(&flows[f], &application_need(&flows[f], OPERATING, f)->connection);
}

void amqp_prepare(void) {
    flows_choose();
    applications_open();
    applications_run(flows_declare, NULL);
    lack_await(applications_find_lack);
    streams_prepare();
    amqp_records_count();
}
