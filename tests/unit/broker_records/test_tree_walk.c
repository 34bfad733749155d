#include <criterion/criterion.h>

#include "broker/records/tree_walk.h"

static void descend(struct broker_tree_walk *walk, const char *first, const char *second) {
    const struct rt_bytes names[] = {rt_bytes_of(first), rt_bytes_of(second)};
    broker_tree_walk_descend(walk, &(struct meta_record_op){.names = names, .name_count = 2});
}

static void expect_next(struct broker_tree_walk *walk, const char *path, unsigned depth) {
    cr_assert(broker_tree_walk_next(walk), "%s is missing", path);
    cr_assert_str_eq(walk->path, path);
    cr_assert_eq(walk->depth, depth);
}

Test(tree_walk, children_come_before_the_next_sibling) {
    struct broker_tree_walk walk = {0};
    broker_tree_walk_begin(&walk, "/root");
    descend(&walk, "a", "longer");
    expect_next(&walk, "/root/longer", 1);
    descend(&walk, "x", "y");
    expect_next(&walk, "/root/longer/y", 2);
    broker_tree_walk_descend(&walk, &(struct meta_record_op){0});
    expect_next(&walk, "/root/longer/x", 2);
    expect_next(&walk, "/root/a", 1);
    cr_assert_not(broker_tree_walk_next(&walk));
    broker_tree_walk_fini(&walk);
}

Test(tree_walk, a_new_root_drops_the_pending_records) {
    struct broker_tree_walk walk = {0};
    cr_assert_not(broker_tree_walk_next(&walk));
    broker_tree_walk_begin(&walk, "/one");
    descend(&walk, "a", "b");
    expect_next(&walk, "/one/b", 1);
    broker_tree_walk_begin(&walk, "/two");
    cr_assert_str_eq(walk.path, "/two");
    cr_assert_eq(walk.depth, 0);
    cr_assert_not(broker_tree_walk_next(&walk));
    broker_tree_walk_fini(&walk);
}
