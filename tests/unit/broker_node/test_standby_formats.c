// The formats of a cut and of a role: what is written is read again, and damage is refused.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/standby/changes.h"
#include "runtime/random.h"

enum { CHANGES = 4, MUTATIONS = 5000 };

static const struct standby_head head = {.cut = {.number = 7,
                                                 .wall_ms = 1767225600000,
                                                 .zxid = 99,
                                                 .next_ledger = 12,
                                                 .holds_custody = true,
                                                 .instance = "abc"},
                                         .is_whole = true,
                                         .age_ms = 3};

// `ends` gets the size after each change.
static void changes_write(struct rt_buf *out, size_t ends[CHANGES]) {
    const struct proto_zk_stat stat = {.czxid = 5, .mzxid = 6, .mtime_ms = 8, .version = 2};
    const struct proto_zk_acl entry = {PROTO_ZK_PERM_ALL,
                                       {RT_BYTES_LITERAL("digest"), RT_BYTES_LITERAL("me")}};
    standby_node_write(out, RT_BYTES_LITERAL("/a"), RT_BYTES_LITERAL("data"), &stat,
                       &(struct proto_zk_acls){.items = &entry, .count = 1});
    ends[0] = out->size;
    standby_gone_write(out, RT_BYTES_LITERAL("/b"));
    ends[1] = out->size;
    standby_end_write(out, (struct ledger_cut_end){INT64_C(1) << 40, -1, 0}, true);
    ends[2] = out->size;
    standby_change_write(out, &(struct standby_change){.kind = STANDBY_LEDGER_GONE,
                                                       .node.kind = BACKUP_RECORD_LEDGER,
                                                       .end.id = 300});
    ends[3] = out->size;
}

// Writes what it reads to `out`. Returns whether all was read.
static bool changes_copy(struct rt_bytes bytes, struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(bytes);
    struct rt_arena arena = {0};
    struct standby_change change;
    rt_buf_clear(out);
    while (standby_change_read(&r, &arena, &change)) standby_change_write(out, &change);
    rt_arena_fini(&arena);
    return rt_reader_done(&r);
}

Test(standby_formats, changes_are_read_only_if_they_are_whole) {
    struct rt_buf bytes = {0}, copy = {0};
    size_t ends[CHANGES], whole = 0;
    changes_write(&bytes, ends);
    for (size_t size = 1; size <= bytes.size; size++) {
        const bool is_whole = size == ends[whole];
        whole += is_whole;
        cr_assert_eq(changes_copy(RT_BYTES(bytes.data, size), &copy), is_whole, "%zu", size);
        cr_assert(
            rt_bytes_equal(rt_buf_bytes(&copy), RT_BYTES(bytes.data, whole ? ends[whole - 1] : 0)));
    }
    cr_assert_not(changes_copy(RT_BYTES_LITERAL("\5\1"), &copy));
    rt_buf_fini(&bytes);
    rt_buf_fini(&copy);
}

Test(standby_formats, what_is_read_from_damaged_changes_can_be_stored_again) {
    struct rt_buf bytes = {0}, copy = {0}, again = {0};
    struct rt_random random;
    size_t ends[CHANGES];
    rt_random_seed(&random, 1);
    for (unsigned i = 0; i < MUTATIONS; i++) {
        rt_buf_clear(&bytes);
        changes_write(&bytes, ends);
        for (unsigned j = 0; j <= i % 4; j++)
            bytes.data[rt_random_below(&random, bytes.size)] =
                (uint8_t)rt_random_below(&random, 256);
        (void)changes_copy(rt_buf_bytes(&bytes), &copy);
        cr_assert(changes_copy(rt_buf_bytes(&copy), &again));
        cr_assert(rt_bytes_equal(rt_buf_bytes(&copy), rt_buf_bytes(&again)));
    }
    rt_buf_fini(&bytes);
    rt_buf_fini(&copy);
    rt_buf_fini(&again);
}

Test(standby_formats, a_head_is_read_only_if_it_is_whole_and_has_a_number) {
    struct rt_buf bytes = {0};
    struct standby_head read;
    standby_head_write(&bytes, &head);
    for (size_t size = 0; size <= bytes.size; size++) {
        struct rt_reader r = rt_reader_over(RT_BYTES(bytes.data, size));
        standby_head_read(&r, &read);
        cr_assert_eq(rt_reader_done(&r), size == bytes.size);
    }
    cr_assert(read.is_whole && read.age_ms == 3 && read.cut.number == 7 && read.cut.zxid == 99);
    cr_assert(read.cut.wall_ms == head.cut.wall_ms && read.cut.next_ledger == 12 &&
              read.cut.holds_custody);
    cr_assert_str_eq(read.cut.instance, "abc");
    read.cut.number = 0;
    rt_buf_clear(&bytes);
    standby_head_write(&bytes, &read);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&bytes));
    standby_head_read(&r, &read);
    cr_assert(rt_reader_failed(&r));
    rt_buf_fini(&bytes);
}

Test(standby_formats, a_cluster_keeps_the_nodes_that_describe_its_servers) {
    static const char *const local[] = {"/",
                                        "/ledgers",
                                        "/ledgers/available/b",
                                        "/bookies",
                                        "/loadbalance/leader",
                                        STANDBY_ROLE_PATH,
                                        "/pulsar/migration-coordinator/migration"};
    static const char *const copied[] = {"/ledgers2", "/managed-ledgers/t", "/admin/policies"};
    for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
        cr_expect_not(standby_path_is_copied(rt_bytes_of(local[i]), "/ledgers"), "%s", local[i]);
    for (size_t i = 0; i < sizeof(copied) / sizeof(copied[0]); i++)
        cr_expect(standby_path_is_copied(rt_bytes_of(copied[i]), "/ledgers"), "%s", copied[i]);
}

Test(standby_formats, each_state_of_a_role_is_read_again) {
    for (enum standby_state state = STANDBY_UNPAIRED; state <= STANDBY_FENCED; state++) {
        const struct standby_role role = {.state = state,
                                          .pair = 3,
                                          .epoch = 4,
                                          .partner_url = "http://a:1",
                                          .complete = head.cut,
                                          .is_forced = true};
        struct standby_role read = {.state = STANDBY_UNPAIRED};
        struct rt_buf text = {0};
        json_t *value = standby_role_json(&role);
        rt_json_print(value, &text);
        cr_assert_eq(standby_role_decode(RT_BYTES(text.data, text.size / 2), &read), RT_ECORRUPT);
        cr_assert_eq(standby_role_decode(rt_buf_bytes(&text), &read), RT_OK);
        json_t *again = standby_role_json(&read);
        cr_assert(read.state == state && read.epoch == 4 && json_equal(value, again));
        json_decref(value);
        json_decref(again);
        rt_buf_fini(&text);
    }
}

Test(standby_formats, a_role_with_a_wrong_member_is_refused_and_changes_nothing) {
    char long_text[STANDBY_URL_SIZE + 1] = {0};
    memset(long_text, 'x', STANDBY_URL_SIZE);
    json_t *valid = standby_role_json(&(struct standby_role){.state = STANDBY_PRIMARY});
    json_t *wrong = json_pack("[n, i, I, s, []]", -1, (json_int_t)1 << 62, long_text);
    for (void *at = json_object_iter(valid); at; at = json_object_iter_next(valid, at)) {
        for (size_t i = 0; i < json_array_size(wrong); i++) {
            struct standby_role role = {.state = STANDBY_FENCED, .epoch = 9};
            json_t *value = json_copy(valid);
            json_object_set(value, json_object_iter_key(at), json_array_get(wrong, i));
            cr_assert_eq(standby_role_read(value, &role), RT_ECORRUPT, "%s",
                         json_object_iter_key(at));
            cr_assert(role.state == STANDBY_FENCED && role.epoch == 9);
            json_decref(value);
        }
    }
    json_decref(valid);
    json_decref(wrong);
}
