// A device that returns after all brokers have died.
#include "tests/lib/seeds.h"
#include "tests/sim/mqtt/scene.h"

Test(mqtt_returning, a_session_and_its_inbox_outlive_the_brokers, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(3, NULL, 0);
    for (uint64_t seed; test_seeds_next(&seeds, &seed);) {
        scene_open(seed, NULL);
        struct device *sleeper = scene_device("sleeper", 0), *sender = scene_device("sender", 1);
        cr_assert(!scene_connect(sleeper) && !scene_connect(sender));
        cr_assert_eq(scene_subscribe(sleeper, "cmd/#", 2), 2);
        device_hold_acks(sleeper, true);
        cr_assert_eq(scene_publish(sender, "cmd/a", "in flight", 2), 0);
        scene_expect(sleeper, "in flight");
        scene_leave(sleeper, DEVICE_CLOSES);
        cr_assert_eq(scene_publish(sender, "cmd/a", "waiting", 2), 0);

        for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_kill(i);
        for (unsigned i = 0; i < CLUSTER_BROKERS; i++) cluster_start(i);
        device_hold_acks(sleeper, false);
        cr_assert(scene_connect(sleeper));
        scene_expect(sleeper, "waiting");
        cluster_pass_ms(1000);
        cr_assert(device_is_idle(sleeper) && !scene_unread(sleeper));
        scene_close();
    }
}
