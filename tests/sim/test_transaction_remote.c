// The end of a transaction on topics of other brokers.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/coordinators/transactions/remote.h"
#include "broker/names/topic.h"
#include "tests/sim/client/brokers.h"

static struct {
    struct fake_world brokers;
    struct rt_sim_program program;
    struct broker_config config;
    struct txn_participants *participants;
    struct txn_notice notices[2];
    char name[BROKER_NAME_MAX + 2];
    unsigned done;
} world;

static bool refuse(const struct proto_pulsar_command *command,
                   struct proto_pulsar_command *answer) {
    if (command->type != PROTO_PULSAR_END_TXN_ON_PARTITION) return false;
    *answer = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_END_TXN_ON_PARTITION_RESPONSE,
        .txn_response = {.request_id = command->end_txn_on_partition.request_id,
                         .error = PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR,
                         .has_error = true}};
    return true;
}

static void told(struct txn_notice *notice) {
    cr_expect_eq(notice, &world.notices[0]);
    world.done++;
}

static void participants_open(struct rt_machine *machine) {
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    rt_config_defaults(&broker_options, &world.config);
    struct txn_remote *remote = txn_remote_new(loop, &world.config, "pulsar://b1:6650", NULL);
    world.participants = txn_participants_new(loop, txn_remote_transport(remote), 10);
}

static void boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    participants_open(machine);
    memset(world.name, 'x', sizeof(world.name) - 1);
    world.notices[0] = (struct txn_notice){.topic = world.name, .done = told};
    world.notices[1] = (struct txn_notice){.topic = "t0", .done = told};
    txn_participants_notify(world.participants, &world.notices[0]);
    txn_participants_notify(world.participants, &world.notices[1]);
}

Test(transaction_remote, a_topic_whose_name_is_too_long_has_nothing_to_end) {
    world.brokers.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    world.brokers.answers = refuse;
    fake_brokers_start(&world.brokers);
    world.program.boot = boot;
    rt_sim_start(rt_sim_node_add(world.brokers.sim, "broker", 1, &world.program));
    rt_sim_run_for(world.brokers.sim, 2 * RT_NS_PER_S);
    cr_expect(!rt_sim_failed(world.brokers.sim), "%s", rt_sim_failure(world.brokers.sim));
    cr_expect_eq(world.done, 1);
    cr_expect_not_null(txn_notice_last_error(&world.notices[1]));
    rt_sim_free(world.brokers.sim);
}

// A BROKER THAT FALLS SILENT

enum { SECOND_END_S = 8 };

static bool confirm(const struct proto_pulsar_command *command,
                    struct proto_pulsar_command *answer) {
    if (!refuse(command, answer)) return false;
    answer->txn_response.has_error = false;
    return true;
}

static void on_confirmed(struct txn_notice *notice) {
    (void)notice;
    world.done++;
}

static void end_send(struct rt_timer *timer) {
    (void)timer;
    world.notices[0] = (struct txn_notice){.topic = "t0", .done = on_confirmed};
    txn_participants_notify(world.participants, &world.notices[0]);
}

static void boot_with_two_ends(struct rt_sim_program *program, struct rt_machine *machine) {
    static struct rt_timer timer;
    (void)program;
    participants_open(machine);
    end_send(&timer);
    rt_timer_init(&timer, rt_machine_loop(machine, 0), end_send, "test.end");
    rt_timer_after(&timer, SECOND_END_S * RT_NS_PER_S);
}

Test(transaction_remote, a_topic_is_looked_up_again_after_its_broker_has_fallen_silent) {
    struct rt_sim *sim = world.brokers.sim = rt_sim_new(&(struct rt_sim_options){.seed = 1});
    world.brokers.answers = confirm;
    fake_brokers_start(&world.brokers);
    world.brokers.partitions[0].owner = 1;
    world.program.boot = boot_with_two_ends;
    rt_sim_start(rt_sim_node_add(sim, "broker", 1, &world.program));
    rt_sim_run_for(sim, RT_NS_PER_S);
    cr_assert_eq(world.done, 1);
    rt_sim_pause(world.brokers.brokers[1].node);
    world.brokers.has_two_clusters = true;  // the first broker now names itself in all lookups
    rt_sim_run_for(sim, SECOND_END_S * RT_NS_PER_S);
    cr_expect(!rt_sim_failed(sim), "%s", rt_sim_failure(sim));
    cr_expect_eq(world.done, 2, "the request went to the silent broker");
    rt_sim_free(sim);
}
