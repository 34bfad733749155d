// The metadata that a restore makes of a snapshot.
#include <criterion/criterion.h>
#include <stdlib.h>

#include "bookie/client/archive.h"
#include "broker/names/topic.h"
#include "broker/records/recovery.h"
#include "broker/storage/backup/restore.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/pages.h"
#include "runtime/mem.h"

#define TOPIC "/managed-ledgers/t/n/persistent/orders"
#define PAGED "t/n/persistent/paged"
#define TRANSACTIONS "/managed-ledgers/pulsar/system/persistent/__transaction_log_0"
enum { NODES_MAX = 512, MARGIN_S = 3600, DAY_S = 86400 };

static struct {
    struct backup_restore restore;
    struct backup_snapshot_writer writer;
    struct backup_tree_sink sink;
    struct node {
        struct rt_bytes path, data;
        struct proto_zk_stored_stat stat;
        size_t acl_count;
    } nodes[NODES_MAX];
    size_t count;
} f;

static rt_err node_keep(struct backup_tree_sink *sink, struct rt_bytes path, struct rt_bytes data,
                        const struct proto_zk_stored_stat *stat, const struct proto_zk_acls *acls,
                        struct rt_why *why) {
    (void)sink;
    (void)why;
    cr_assert_lt(f.count, NODES_MAX);
    f.nodes[f.count++] = (struct node){rt_arena_copy(&f.restore.arena, path),
                                       rt_arena_copy(&f.restore.arena, data), *stat, acls->count};
    return RT_OK;
}

static const struct node *node_at(const char *path) {
    for (size_t i = f.count; i--;) {
        if (rt_bytes_equal(f.nodes[i].path, rt_bytes_of(path))) return &f.nodes[i];
    }
    return NULL;
}

static void bytes_give(const char *path, struct rt_bytes data) {
    static const struct proto_zk_acl acl = {31, {RT_BYTES_LITERAL("sasl"), RT_BYTES_LITERAL("me")}};
    const struct backup_record record = {
        .kind = BACKUP_RECORD_NODE,
        .path = rt_bytes_of(path),
        .data = data,
        .stat = {.czxid = 7, .ctime_ms = 99, .version = 3, .cversion = 9, .children = 1},
        .acl = {.items = &acl, .count = 1}};
    backup_snapshot_add(&f.writer, &record);
}

static void node_give(const char *path, const struct proto_ml_info *info) {
    struct rt_buf data = {0};
    struct rt_writer w = rt_writer_into(&data);
    if (info) proto_pb_encode(&proto_ml_info_message, info, &w);
    bytes_give(path, rt_buf_bytes(&data));
    rt_buf_fini(&data);
}

// A topic with one page, of which the first ledger is trimmed, and a page that it has dropped.
static void paged_topic_give(struct proto_ml_ledger row) {
    struct rt_buf data = {0};
    row.entries = 2;
    row.has_entries = true;
    struct proto_ml_ledger rows[] = {row, row};
    rows[0].ledger--;
    struct broker_page page = broker_page_summarize(&row, 1, &f.restore.arena);
    page.id = 2;
    page.before_gap = row.ledger;
    broker_page_encode(rows, 2, &data);
    bytes_give("/ledger-pages/t,n,persistent,paged/p0000000000000001", rt_buf_bytes(&data));
    bytes_give("/ledger-pages/t,n,persistent,paged/p0000000000000002", rt_buf_bytes(&data));
    broker_record_encode(&(struct broker_log_record){.directory = {&page, 1}},
                         &(struct broker_record_codec){0}, &data);
    bytes_give("/managed-ledgers/" PAGED, rt_buf_bytes(&data));
    rt_buf_fini(&data);
}

static void snapshot_begin(uint64_t age_s, const char *chroot) {
    static const struct backup_piece piece = {.size = 20, .entries = 2};
    static const struct backup_ledger saved = {5, 1, 10, &piece, 1, false, NULL};
    f.restore =
        (struct backup_restore){.manifest = {.id = 1,
                                             .next_ledger = 9,
                                             .instance = "old",
                                             .chroot = chroot,
                                             .ledgers_root = "/ledgers",
                                             .ledgers = &saved,
                                             .ledger_count = 1},
                                .restored = {"/b", "old", "new", "", .restored_ms = age_s * 1000}};
    backup_snapshot_begin(&f.writer, &f.restore.key, (uint8_t[BACKUP_SALT_SIZE]){0}, "old", 1);
}

static void snapshot_end(void) {
    backup_snapshot_end(&f.writer);
    rt_buf_append(&f.restore.load.bytes, rt_buf_bytes(&f.writer.out));
    backup_snapshot_writer_fini(&f.writer);
}

static rt_err restore(void) {
    f.count = 0;
    f.sink.add = node_keep;
    return backup_restore_tree(&f.restore, &f.sink, &f.restore.why);
}

// Ledger 5 of the topic is only in tiered storage.
static void tree_make(uint64_t age_s, const char *chroot) {
    static const struct proto_ml_ledger ledger = {.ledger = 5,
                                                  .has_offload = true,
                                                  .offload = {.complete = true,
                                                              .has_complete = true,
                                                              .bookkeeper_deleted = true,
                                                              .has_bookkeeper_deleted = true}};
    static const struct proto_ml_property offsets = {RT_BYTES_LITERAL("geminga.offsets"),
                                                     RT_BYTES_LITERAL("5:1,70,0,0;")};
    static const struct proto_ml_property highest = {RT_BYTES_LITERAL("max_local_txn_id"),
                                                     RT_BYTES_LITERAL("40")};
    snapshot_begin(age_s, chroot);
    node_give("/", NULL);
    node_give("/admin/offload-deletions/x", NULL);
    node_give("/ledgers/cookies", NULL);
    node_give("/managed-ledgers", NULL);
    node_give(TOPIC, &(struct proto_ml_info){.ledgers = &ledger,
                                             .ledger_count = 1,
                                             .properties = &offsets,
                                             .property_count = 1});
    node_give(TOPIC "/persistent", NULL);
    paged_topic_give(ledger);
    node_give(TRANSACTIONS, &(struct proto_ml_info){.properties = &highest, .property_count = 1});
    snapshot_end();
    cr_assert_eq(restore(), RT_OK);
}

static void tree_free(void) {
    backup_restore_fini(&f.restore);
}

TestSuite(restore_tree, .fini = tree_free);

static struct proto_ml_info info_at(const char *path) {
    struct proto_ml_info info;
    cr_assert(
        !proto_pb_decode(&proto_ml_info_message, node_at(path)->data, &f.restore.arena, &info));
    return info;
}

static long long last_property_of(const char *path) {
    struct proto_ml_info info = info_at(path);
    struct rt_bytes value = info.properties[info.property_count - 1].value;
    return strtoll(rt_arena_text(&f.restore.arena, value), NULL, 10);
}

Test(restore_tree, ledger_ids_offsets_and_transaction_ids_jump_with_the_age_of_the_backup) {
    tree_make(400, "");
    cr_assert_eq(node_at("/ledgers/idgen")->stat.creates, 9 + 256 * (400 + MARGIN_S));
    cr_assert_eq(last_property_of(TOPIC), 70 + (1LL << 20) * (400 + MARGIN_S));
    cr_assert_eq(last_property_of(TRANSACTIONS), 40 + (1LL << 20) * (400 + MARGIN_S));
    cr_assert_eq(node_at(TOPIC "/persistent")->data.size, 0, "a cursor is no topic");
}

#define RECOVERY_TEXT "{\"timeMs\":5,\"firstLedger\":2,\"firstTransaction\":77}"

Test(restore_tree, a_recovery_record_replaces_that_of_an_earlier_restore_and_counts_on) {
    struct broker_recovery recovery = {0};
    snapshot_begin(400, "");
    bytes_give(BROKER_RECOVERY_PATH, RT_BYTES_LITERAL(RECOVERY_TEXT));
    snapshot_end();
    cr_assert_eq(restore(), RT_OK);
    for (size_t i = 0; i < f.count; i++)
        cr_assert_not(rt_bytes_equal(f.nodes[i].data, RT_BYTES_LITERAL(RECOVERY_TEXT)));
    cr_assert(!broker_recovery_decode(node_at(BROKER_RECOVERY_PATH)->data, &recovery));
    cr_assert_eq(recovery.time_ms, 400000);
    cr_assert(broker_recovery_follows(recovery, 8) && !broker_recovery_follows(recovery, 9));
    cr_assert_eq(recovery.first_txn, 77 + (1LL << 20) * (400 + MARGIN_S));
}

Test(restore_tree, a_recovery_record_has_its_golden_text_and_no_damage_is_accepted) {
    const struct rt_bytes golden = RT_BYTES_LITERAL(RECOVERY_TEXT);
    struct broker_recovery recovery = {0};
    struct rt_buf text = {0};
    for (size_t size = 0; size < golden.size; size++)
        cr_assert(broker_recovery_decode(RT_BYTES(golden.data, size), &recovery));
    cr_assert(broker_recovery_decode(RT_BYTES_LITERAL("{\"timeMs\":5}"), &recovery));
    cr_assert(!broker_recovery_decode(golden, &recovery));
    broker_recovery_encode(recovery, &text);
    cr_assert(rt_bytes_equal(rt_buf_bytes(&text), golden));
    rt_buf_fini(&text);
}

Test(restore_tree, an_old_backup_gets_long_ledger_ids) {
    tree_make(100 * DAY_S, "");
    cr_assert(node_at("/ledgers/idgen-long/HOB-0000000001"));
}

Test(restore_tree, nodes_keep_their_history_and_rights_below_the_chroot) {
    tree_make(0, "/pulsar");
    const struct node *topic = node_at("/pulsar" TOPIC);
    cr_assert(node_at("/pulsar") && topic && topic->acl_count == 1);
    cr_assert(topic->stat.czxid == 7 && topic->stat.ctime_ms == 99 && topic->stat.version == 3);
    cr_assert_eq(topic->stat.creates, 5);
    cr_assert(rt_bytes_equal(node_at("/pulsar/ledgers/INSTANCEID")->data, RT_BYTES_LITERAL("new")));
    cr_assert_eq(node_at("/pulsar/ledgers/00/0000/L0005")->acl_count, 1);
    cr_assert(node_at("/pulsar/admin/custody") && !node_at("/pulsar/ledgers/cookies"));
    cr_assert(!node_at("/pulsar/admin/offload-deletions/x"));
}

Test(restore_tree, an_offloaded_ledger_comes_from_the_backup) {
    struct proto_ledger_metadata metadata;
    tree_make(0, "");
    cr_assert(!info_at(TOPIC).ledgers[0].has_offload);
    cr_assert(!proto_ledger_metadata_decode(node_at("/ledgers/00/0000/L0005")->data,
                                            &f.restore.arena, &metadata, NULL));
    cr_assert(ledger_is_archived(&metadata) && metadata.last_entry == 1 && metadata.length == 10);
}

Test(restore_tree, the_ledgers_of_pages_come_from_the_backup_and_no_former_page_stays) {
    tree_make(0, "");
    const struct proto_ml_info info = info_at("/managed-ledgers/" PAGED);
    cr_assert(info.ledger_count == 1 && info.ledgers->ledger == 5 && !info.ledgers->has_offload);
    cr_assert_eq(broker_page_summarize(info.ledgers, 1, &f.restore.arena).before_gap, 5);
    for (size_t i = 0; i < f.count; i++)
        cr_assert_not(rt_bytes_starts_with(f.nodes[i].path, RT_BYTES_LITERAL(BROKER_PAGES_ROOT)));
}

// ORIGINS

static const struct proto_ml_ledger offloaded_row = {
    .ledger = 5, .has_offload = true, .offload = {.complete = true, .has_complete = true}};

static void origin_snapshot_begin(void) {
    snapshot_begin(0, "/pulsar");
    node_give(BROKER_TOPICS_ROOT, NULL);
}

static void offloaded_topic_give(const char *path, bool is_shadow) {
    static const struct proto_ml_property source = {RT_BYTES_LITERAL(BROKER_SHADOW_SOURCE),
                                                    RT_BYTES_LITERAL("persistent://t/n/orders")};
    node_give(path, &(struct proto_ml_info){.ledgers = &offloaded_row,
                                            .ledger_count = 1,
                                            .properties = &source,
                                            .property_count = is_shadow});
}

// Restores the snapshot. Returns the record that the collector of orphans reads for ledger 5, or
// "".
static const char *restored_origin(void) {
    struct proto_ledger_metadata metadata;
    struct managed_origin origin;
    char store[MANAGED_STORE_ID_SIZE];
    snapshot_end();
    cr_assert_eq(restore(), RT_OK);
    const struct node *root = node_at("/pulsar" BROKER_TOPICS_ROOT);
    managed_store_id_print(store, root->stat.ctime_ms, root->stat.czxid, false);
    cr_assert(!proto_ledger_metadata_decode(node_at("/pulsar/ledgers/00/0000/L0005")->data,
                                            &f.restore.arena, &metadata, NULL));
    if (!managed_origin_read(&metadata, rt_bytes_of(store), &f.restore.arena, &origin)) return "";
    cr_assert_eq(origin.version, 3);
    cr_assert(rt_bytes_equal(managed_custom_value(&metadata, "component"),
                             RT_BYTES_LITERAL("managed-ledger")));
    return origin.path;
}

Test(restore_tree, an_offloaded_ledger_gets_its_topic_as_origin_and_not_a_shadow) {
    origin_snapshot_begin();
    offloaded_topic_give(TOPIC, false);
    offloaded_topic_give(TOPIC "-shadow", true);
    cr_assert_str_eq(restored_origin(), TOPIC);
}

Test(restore_tree, a_ledger_of_a_page_gets_its_topic_as_origin) {
    origin_snapshot_begin();
    paged_topic_give(offloaded_row);
    cr_assert_str_eq(restored_origin(), "/managed-ledgers/" PAGED);
}

Test(restore_tree, a_ledger_that_two_topics_list_gets_no_origin) {
    origin_snapshot_begin();
    offloaded_topic_give(TOPIC, false);
    paged_topic_give(offloaded_row);
    cr_assert_str_empty(restored_origin());
}

// LONG TOPICS

// Gives a topic with the offloaded ledgers 0 to count - 1, but not the page of `lost_ledger`.
static void long_topic_give(size_t count, size_t page_ledgers, int64_t lost_ledger) {
    struct rt_arena *arena = &f.restore.arena;
    struct rt_buf data = {0};
    struct broker_built_record built;
    snapshot_begin(0, "");
    struct proto_ml_ledger *rows = rt_arena_zero(arena, count, sizeof(*rows));
    for (size_t i = 0; i < count; i++)
        rows[i] = (struct proto_ml_ledger){.ledger = (int64_t)i,
                                           .entries = (int64_t)(i * i * 7919 % 50021) + 1,
                                           .has_entries = true,
                                           .has_offload = true,
                                           .offload = {.complete = true,
                                                       .has_complete = true,
                                                       .bookkeeper_deleted = true,
                                                       .has_bookkeeper_deleted = true}};
    broker_record_build(&(struct proto_ml_info){.ledgers = rows, .ledger_count = count},
                        page_ledgers, 10 << 20, 1, arena, &built);
    const struct broker_page *lost = broker_directory_find(&built.record.directory, lost_ledger);
    for (size_t i = 0; i < built.count; i++) {
        if (built.pages[i].kind != BROKER_PAGE_ROWS || (lost && lost->id == built.pages[i].id))
            continue;
        rt_buf_clear(&data);
        broker_page_path(RT_BYTES_LITERAL(PAGED), BROKER_PAGE_ROWS, built.pages[i].id, &data);
        bytes_give(rt_arena_text(arena, rt_buf_bytes(&data)), built.pages[i].stored);
    }
    broker_record_encode(&built.record, &(struct broker_record_codec){0}, &data);
    bytes_give("/managed-ledgers/" PAGED, rt_buf_bytes(&data));
    rt_buf_fini(&data);
    snapshot_end();
}

static size_t restored_ledger_count(void) {
    struct broker_log_record record;
    cr_assert(
        !broker_record_decode(node_at("/managed-ledgers/" PAGED)->data, &f.restore.arena, &record));
    size_t count = record.info.ledger_count;
    for (size_t i = 0; i < record.directory.count; i++) count += record.directory.pages[i].count;
    return count;
}

Test(restore_tree, no_record_is_above_the_limit_of_the_new_metadata_servers) {
    long_topic_give(20000, BROKER_PAGE_LEDGERS, -1);
    f.restore.request_size_max = 64 << 10;
    cr_assert_eq(restore(), RT_OK, "%s", f.restore.why.text);
    cr_assert_eq(restored_ledger_count(), 20000);
    for (size_t i = 0; i < f.count; i++) cr_assert_lt(f.nodes[i].data.size, 56 << 10);
}

Test(restore_tree, a_topic_that_cannot_fit_the_limit_is_refused) {
    long_topic_give(2000, 0, -1);
    f.restore.request_size_max = 2 << 10;
    cr_assert_eq(restore(), RT_ETOOBIG);
    cr_assert(strstr(f.restore.why.text, "jute.maxbuffer") && strstr(f.restore.why.text, PAGED));
    f.restore.request_size_max = 24 << 10;  // enough for the compressed record
    cr_assert_eq(restore(), RT_OK, "%s", f.restore.why.text);
    cr_assert_eq(restored_ledger_count(), 2000);
}

Test(restore_tree, a_lost_page_leaves_a_gap_if_that_is_accepted) {
    long_topic_give(11, 3, 4);
    cr_assert_eq(restore(), RT_ECORRUPT);
    f.restore.accepts_missing = true;
    cr_assert_eq(restore(), RT_OK);
    const struct proto_ml_info info = info_at("/managed-ledgers/" PAGED);
    cr_assert(info.ledger_count == 8 && info.ledgers[2].ledger == 2 && info.ledgers[3].ledger == 6);
    cr_assert_eq(broker_page_summarize(info.ledgers, 8, &f.restore.arena).before_gap, 2);
    cr_assert(strstr(rt_arena_text(&f.restore.arena, rt_buf_bytes(&f.restore.losses)),
                     "of the ledgers 3 to 5,"));
}
