#include <criterion/criterion.h>

#include "broker/features/replication/memory_share.h"

enum { TOPICS = 10000, READ = 64 << 10, MEMORY = 512 << 20 };

Test(broker_replication_memory_share, topics_to_a_cluster_that_hangs_take_a_bounded_part) {
    static size_t held[TOPICS];
    struct replication_share share = {0};
    size_t limit = replication_share_limit(MEMORY, 2, 4);
    unsigned taken = 0;
    for (unsigned i = 0; i < TOPICS; i++)
        taken += replication_share_reserve(&share, limit, &held[i], READ);
    cr_expect_eq(taken, limit / READ);
    cr_expect_leq(share.used_bytes * 2 * 4, MEMORY / 8);
    // When one has sent its entries, another one may read.
    replication_share_set(&share, &held[0], 0);
    cr_expect(replication_share_reserve(&share, limit, &held[TOPICS - 1], READ));
    cr_expect(!replication_share_reserve(&share, limit, &held[0], READ));
}

Test(broker_replication_memory_share, one_replicator_always_goes_on) {
    struct replication_share share = {0};
    size_t first = 0, second = 0;
    cr_expect(replication_share_reserve(&share, READ, &first, 5 << 20));
    cr_expect(replication_share_reserve(&share, READ, &first, 5 << 20));
    cr_expect(!replication_share_reserve(&share, READ, &second, 1));
    replication_share_set(&share, &first, 0);
    cr_expect_eq(share.used_bytes, 0);
    cr_expect(replication_share_reserve(&share, READ, &second, 1));
}
