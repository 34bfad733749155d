#include "bookie/server/node/epoch.h"

#include <inttypes.h>
#include <stdio.h>

#include "bookie/server/node/node_internal.h"
#include "runtime/log.h"
#include "runtime/small_file.h"
#include "runtime/text/hex.h"

enum { PATH_SIZE = 1024, DIGITS = 16, INTERVAL_S = 5 };

static struct rt_bytes epoch_print_hex(uint64_t value, char text[static DIGITS + 1]) {
    snprintf(text, DIGITS + 1, "%016" PRIx64, value);
    return RT_BYTES(text, DIGITS);
}

uint64_t bookie_epoch_parse(struct rt_bytes text) {
    uint64_t value = 0;
    bool is_valid =
        text.size == DIGITS && rt_hex_read_lower((const char *)text.data, DIGITS, &value);
    return is_valid && value <= INT64_MAX ? value : 0;
}

bool bookie_epoch_open_now(struct bookie_node *node, uint64_t recorded) {
    char path[PATH_SIZE];
    struct rt_buf text = {0};
    rt_err err = RT_EIO;
    snprintf(path, sizeof(path), "%.900s/current/EPOCH", node->options.config->journal_dirs[0]);
    for (unsigned i = 0; err == RT_EIO && i < BOOKIE_READ_ATTEMPTS; i++)
        err = rt_small_file_read_now(node->machine, path, &text, NULL);
    uint64_t stored = err ? 0 : bookie_epoch_parse(rt_buf_bytes(&text));
    rt_buf_fini(&text);
    node->epoch.value = stored > recorded ? stored : recorded;
    // Empty directories do not count as rolled back, because they get the full loss check.
    if (stored >= recorded || bookie_cookies_are_empty(&node->cookies)) return false;
    rt_log_error("bookie",
                 "the data is older than the metadata says, so entries may be missing path=%s "
                 "epoch=%" PRIu64 " expected=%" PRIu64,
                 path, stored, recorded);
    rt_damage_report(node->damage, RT_DAMAGE_FOUND,
                     "its data was put back to an older copy, or its file EPOCH is damaged, so "
                     "later entries may be missing");
    rt_damage_log_save_now(node->damage);
    return true;
}

// SENDING. A failed attempt is retried in the next interval.

static void epoch_node_write(struct bookie_node *node, bool creates);

static void epoch_update_end(struct bookie_node *node, rt_err err) {
    struct bookie_epoch *epoch = &node->epoch;
    epoch->is_sending = false;
    epoch->err = err;
    if (!epoch->is_closing) rt_timer_after(&epoch->timer, INTERVAL_S * RT_NS_PER_S);
}

static void on_node_created(struct meta_client_op *op, rt_err err,
                            const struct proto_zk_reply *reply) {
    (void)reply;
    epoch_update_end(rt_container_of(op, struct bookie_node, epoch.op), err);
}

static void on_parent_created(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    (void)err, (void)reply;  // the parent usually exists
    epoch_node_write(rt_container_of(op, struct bookie_node, epoch.op), true);
}

static struct meta_client *client_of(const struct bookie_node *node) {
    return node->registrar ? bookie_registrar_client(node->registrar) : NULL;
}

static void on_epoch_node_written(struct meta_client_op *op, rt_err err,
                                  const struct proto_zk_reply *reply) {
    struct bookie_node *node = rt_container_of(op, struct bookie_node, epoch.op);
    char path[PATH_SIZE];
    (void)reply;
    if (err != RT_EREFUSED || op->zk_err != PROTO_ZK_ERR_NONODE || !client_of(node))
        return epoch_update_end(node, err);
    snprintf(path, sizeof(path), "%.400s/" BOOKIE_EPOCH_PARENT, node->options.config->root);
    meta_client_create(client_of(node), op, rt_bytes_of(path), (struct rt_bytes){0}, 0, NULL,
                       on_parent_created);
}

static void epoch_node_write(struct bookie_node *node, bool creates) {
    struct bookie_epoch *epoch = &node->epoch;
    struct meta_client *client = client_of(node);
    char path[PATH_SIZE], digits[DIGITS + 1];
    if (!client) return epoch_update_end(node, RT_EUNREACHABLE);
    struct rt_bytes text = epoch_print_hex(epoch->value, digits);
    snprintf(path, sizeof(path), "%.400s/" BOOKIE_EPOCH_PREFIX "%.400s", node->options.config->root,
             node->id);
    epoch->is_sending = true;
    if (creates)
        meta_client_create(client, &epoch->op, rt_bytes_of(path), text, 0, NULL, on_node_created);
    else
        meta_client_set(client, &epoch->op, rt_bytes_of(path), text, -1, on_epoch_node_written);
}

// ADVANCING

static void epoch_file_write(struct rt_work *work) {
    struct bookie_node *node = rt_container_of(work, struct bookie_node, epoch.work);
    char digits[DIGITS + 1];
    node->epoch.err =
        bookie_file_replace_now(node->machine, node->options.config->journal_dirs[0], "EPOCH",
                                "EPOCH.new", epoch_print_hex(node->epoch.value, digits), NULL);
}

static void on_file_written(struct rt_work *work) {
    struct bookie_node *node = rt_container_of(work, struct bookie_node, epoch.work);
    struct bookie_epoch *epoch = &node->epoch;
    epoch->is_writing = false;
    if (epoch->err)
        epoch_update_end(node, epoch->err);
    else
        epoch_node_write(node, false);
    if (epoch->is_closing) rt_defer(node->loop, &node->part_closed);
}

static void epoch_advance(struct bookie_node *node) {
    struct bookie_epoch *epoch = &node->epoch;
    epoch->value++;
    epoch->is_writing = true;
    rt_work_submit(&epoch->work, node->loop, epoch_file_write, on_file_written, "bookie.epoch");
}

static void shard_changes_count(struct bookie_visit *visit, struct bookie_shard *shard) {
    visit->node->epoch.changes +=
        bookie_store_stats(shard->store).puts + bookie_core_stats(shard->core).fences;
}

static void on_changes_counted(struct bookie_visit *visit) {
    struct bookie_epoch *epoch = &visit->node->epoch;
    if (visit->node->closed) return;
    if (epoch->changes == epoch->changes_seen && !epoch->err)
        return epoch_update_end(visit->node, RT_OK);
    epoch->changes_seen = epoch->changes;
    epoch_advance(visit->node);
}

static void on_epoch_timer(struct rt_timer *timer) {
    struct bookie_node *node = rt_container_of(timer, struct bookie_node, epoch.timer);
    if (node->closed || node->has_failed) return;
    node->epoch.changes = 0;
    node->epoch.visit =
        (struct bookie_visit){.at_shard = shard_changes_count, .done = on_changes_counted};
    bookie_node_visit(node, &node->epoch.visit);
}

void bookie_epoch_start(struct bookie_node *node) {
    node->epoch.is_started = true;
    rt_timer_init(&node->epoch.timer, node->loop, on_epoch_timer, "bookie.epoch");
    epoch_advance(node);
}

bool bookie_epoch_close(struct bookie_node *node) {
    struct bookie_epoch *epoch = &node->epoch;
    if (!epoch->is_started || epoch->is_closing) return false;
    epoch->is_closing = true;
    rt_timer_cancel(&epoch->timer);
    if (epoch->is_sending) return false;
    if (!epoch->is_writing) epoch_advance(node);
    return true;
}
