// Compares the nodes and entries of two clusters, or of one at two times. The first tree stays
// open, so the nodes that change meanwhile are known, and the cluster need not be quiet.
#include <string.h>

#include "bookie/client/access.h"
#include "broker/backup/tree.h"
#include "meta/client/records_mount.h"
#include "proto/bookkeeper/underreplication.h"
#include "runtime/digest/crc32c.h"
#include "tests/sim/system/standby/pair.h"

#define LEDGERS_ROOT "/ledgers"
enum { LEDGERS_MAX = 2048, TIMEOUT_S = 120, RETRY_MS = 250, RETRIES_MAX = 40 };

struct digest {
    int64_t id, last_entry, ctime_ms;
    bool is_closed;
    uint32_t checksum;
    rt_err err;
    struct rt_bytes password;
};

// A process that reads one cluster.
static struct reader {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    unsigned region;
    bool seeks_pin, has_found_pin, is_done;
    struct reading {
        struct ledger_access access;
        struct backup_tree tree;
        bool has_begun;
        struct rt_arena arena;
        struct meta_record_op record;
        struct ledger_open open;
        struct ledger_read read;
        struct rt_timer pause;
        unsigned retries;
        struct digest digests[LEDGERS_MAX];
        unsigned count, done;
    } process;
} readers[2];

#define READER_OF(pointer, member) rt_container_of(pointer, struct reader, process.member)

// READING

static void ledger_next(struct reader *self);

static void ledger_end(struct reader *self, rt_err err) {
    struct reading *process = &self->process;
    if (process->open.ledger) ledger_free(process->open.ledger);
    // A bookie may be starting, while another one has lost its replica.
    if (err && err != RT_ENOTFOUND && ++process->retries < RETRIES_MAX)
        return rt_timer_after(&process->pause, MILLISECONDS(RETRY_MS));
    process->digests[process->done++].err = err;
    ledger_next(self);
}

static void pause_fire(struct rt_timer *timer) {
    ledger_next(READER_OF(timer, pause));
}

static void on_read(struct ledger_read *read, rt_err err);

static void entries_read(struct reader *self, int64_t first) {
    struct reading *process = &self->process;
    const int64_t left = process->digests[process->done].last_entry + 1 - first;
    if (left <= 0) return ledger_end(self, RT_OK);
    process->read = (struct ledger_read){
        .first = first, .count_max = (unsigned)left, .takes_unconfirmed = true};
    ledger_read(process->open.ledger, &process->read, on_read);
}

static void on_read(struct ledger_read *read, rt_err err) {
    struct reader *self = READER_OF(read, read);
    struct digest *digest = &self->process.digests[self->process.done];
    const int64_t next = read->first + read->count;
    for (unsigned i = 0; !err && i < read->count; i++) {
        const struct ledger_entry *entry = &read->entries[i];
        digest->checksum = rt_crc32c(digest->checksum, rt_slice_bytes(entry->payload));
        digest->checksum = rt_crc32c(digest->checksum, RT_BYTES(&entry->length, sizeof(int64_t)));
    }
    ledger_read_fini(read);
    err ? ledger_end(self, err) : entries_read(self, next);
}

// The second reader reads as far as the first, unless that has found the ledger closed.
static void on_opened(struct ledger_open *open, rt_err err) {
    struct reader *self = READER_OF(open, open);
    struct digest *digest = &self->process.digests[self->process.done];
    if (err) return ledger_end(self, err);
    const struct proto_ledger_metadata *metadata = ledger_metadata(open->ledger);
    if (self == readers || digest->is_closed) {
        digest->last_entry = ledger_last_confirmed(open->ledger);
        digest->is_closed = metadata->state == PROTO_LEDGER_CLOSED;
    }
    digest->ctime_ms = metadata->ctime_ms;
    digest->checksum = 0;
    entries_read(self, 0);
}

static void ledger_next(struct reader *self) {
    struct reading *process = &self->process;
    self->is_done = process->done == process->count;
    if (self->is_done) return;
    const struct digest *digest = &process->digests[process->done];
    process->open.ledger = NULL;
    ledger_open(process->access.ledgers, &process->open, digest->id, digest->password,
                LEDGER_FOLLOW, on_opened);
}

static bool is_ledger(const struct backup_node *node, int64_t *id) {
    struct rt_bytes path = rt_bytes_of(node->path);
    return rt_bytes_strip(&path, LEDGERS_ROOT) && proto_ledger_path_parse(path, id);
}

static void ledgers_list(struct reading *process) {
    for (const struct backup_node *node = process->tree.nodes; node; node = node->hh.next) {
        struct proto_ledger_metadata metadata;
        struct rt_why why;
        int64_t id = 0;
        if (!node->exists || !is_ledger(node, &id)) continue;
        if (process->count == LEDGERS_MAX ||
            proto_ledger_metadata_decode(rt_buf_bytes(&node->data), &process->arena, &metadata,
                                         &why))
            rule_broken("ledgers can be read", "%s", node->path);
        process->digests[process->count++] = (struct digest){
            .id = id, .password = rt_arena_copy(&process->arena, metadata.password)};
    }
}

static void on_tree(struct backup_tree *tree, rt_err err) {
    struct reader *self = READER_OF(tree, tree);
    struct reading *process = &self->process;
    if (err) rule_broken("operators get answers", "reading the metadata: %s", tree->why.text);
    if (process->has_begun || !tree->is_listed) return;
    process->has_begun = true;
    backup_tree_forget_changes(tree);
    if (self == readers) ledgers_list(process);
    ledger_next(self);
}

static void on_pin(struct meta_record_op *op, rt_err err) {
    struct reader *self = READER_OF(op, record);
    self->has_found_pin = err != RT_ENOTFOUND;
    self->is_done = true;
}

static void reader_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    struct reader *self = rt_container_of(program, struct reader, program);
    struct reading *process = &self->process;
    struct rt_loop *loop = rt_machine_loop(machine, 0);
    const struct ledger_access_options options = {.servers = region_metadata_address(self->region),
                                                  .root = LEDGERS_ROOT,
                                                  .session_timeout_ms = 6000};
    struct rt_why why = {{0}};
    if (ledger_access_open(&process->access, loop, &options, &why))
        rule_broken("operators get answers", "%s", why.text);
    if (self->seeks_pin)
        return meta_record_stat(process->access.records, &process->record,
                                RT_BYTES_LITERAL(LEDGERS_ROOT PROTO_STANDBY_PIN_PATH), on_pin);
    rt_timer_init(&process->pause, loop, pause_fire, "test.pause");
    process->tree = (struct backup_tree){
        .ledgers_root = LEDGERS_ROOT, .collects_changes = true, .syncs = true, .changed = on_tree};
    backup_tree_open(&process->tree, loop, &process->access.sessions.options);
}

static void reader_run(struct reader *self, unsigned region, bool seeks_pin) {
    const struct reading *first = &readers[0].process;
    self->program.boot = reader_boot;
    if (!self->node)
        self->node =
            rt_sim_node_add(run.sim, self == readers ? "reader1" : "reader2", 1, &self->program);
    memset(&self->process, 0, offsetof(struct reading, digests));
    self->process.count = self == readers ? 0 : first->count;
    self->process.done = 0;
    if (self != readers)
        memcpy(self->process.digests, first->digests, first->count * sizeof(struct digest));
    self->region = region;
    self->seeks_pin = seeks_pin;
    self->is_done = false;
    rt_sim_start(self->node);
    if (!flag_await(&self->is_done, SECONDS(TIMEOUT_S)))
        rule_broken("operators get answers", "reading the cluster does not end");
}

void copy_read(unsigned region) {
    reader_run(&readers[0], region, false);
}

bool pin_exists(unsigned region) {
    reader_run(&readers[0], region, true);
    rt_sim_crash(readers[0].node, RT_SIM_KILL);
    return readers[0].has_found_pin;
}

// COMPARING

static bool is_local(const struct backup_node *node) {
    static const char *const paths[] = {
        LEDGERS_ROOT,   "/zookeeper",     BACKUP_RECORDS,
        "/loadbalance", "/bookies",       "/admin/ledger-instance",
        "/namespace",   "/admin/restore", "/pulsar/migration-coordinator"};
    for (unsigned i = 0; i < COUNT_OF(paths); i++) {
        if (meta_path_is_within(rt_bytes_of(node->path), rt_bytes_of(paths[i]))) return true;
    }
    return node->stat.ephemeral_owner || !node->path[1];
}

// Between two times of one cluster, no change is excused.
static bool has_changed(const char *path) {
    if (readers[0].region == readers[1].region) return false;
    rt_list_each (link, &readers[0].process.tree.changes) {
        if (strcmp(rt_container_of(link, struct backup_node, change)->path, path) == 0) return true;
    }
    return false;
}

static const char *node_difference(const struct backup_node *node,
                                   const struct backup_node *other) {
    const struct proto_zk_stat *a = &node->stat, *b = other ? &other->stat : NULL;
    int64_t id = 0;
    if (!other || !other->exists) return "is missing";
    if (is_ledger(node, &id)) return NULL;
    if (!rt_bytes_equal(rt_buf_bytes(&node->data), rt_buf_bytes(&other->data)))
        return "has other data";
    const bool is_same = a->czxid == b->czxid && a->mzxid == b->mzxid && a->version == b->version &&
                         a->ctime_ms == b->ctime_ms && a->mtime_ms == b->mtime_ms;
    return is_same ? NULL : "has another stat";
}

static void nodes_compare(unsigned side, const char *rule) {
    const struct backup_tree *other = &readers[!side].process.tree;
    for (const struct backup_node *node = readers[side].process.tree.nodes; node;
         node = node->hh.next) {
        int64_t id = 0;
        if (is_local(node) && !is_ledger(node, &id)) continue;
        if (readers[0].region == readers[1].region && !is_local(node) &&
            rt_list_is_linked(&node->change))
            rule_broken(rule, "%s has changed", node->path);
        if (!node->exists || has_changed(node->path)) continue;
        const char *difference = node_difference(node, backup_tree_find(other, node->path));
        if (difference)
            rule_broken(rule, "%s %s in the %s", node->path, difference,
                        side ? "original" : "copy");
    }
}

static void entries_compare(const char *rule) {
    for (unsigned i = 0; i < readers[0].process.count; i++) {
        const struct digest *a = &readers[0].process.digests[i],
                            *b = &readers[1].process.digests[i];
        char name[PROTO_LEDGER_PATH_SIZE], path[sizeof(LEDGERS_ROOT) + sizeof(name)];
        proto_ledger_path(a->id, name);
        snprintf(path, sizeof(path), LEDGERS_ROOT "%s", name);
        const struct backup_node *node = backup_tree_find(&readers[0].process.tree, path);
        if (has_changed(path) && (!node || a->err || a->is_closed != b->is_closed)) continue;
        if (a->err || b->err || a->last_entry != b->last_entry || a->is_closed != b->is_closed ||
            a->checksum != b->checksum || a->ctime_ms != b->ctime_ms)
            rule_broken(
                rule,
                "ledger %lld (%s, %s, to entry %lld, checksum %x) has the copy (%s, %s, %lld, %x)",
                (long long)a->id, rt_err_name(a->err), a->is_closed ? "closed" : "open",
                (long long)a->last_entry, a->checksum, rt_err_name(b->err),
                b->is_closed ? "closed" : "open", (long long)b->last_entry, b->checksum);
    }
}

void copy_compare(unsigned region, const char *rule) {
    reader_run(&readers[1], region, false);
    for (unsigned side = 0; side < 2; side++) nodes_compare(side, rule);
    entries_compare(rule);
    for (unsigned side = 0; side < 2; side++) rt_sim_crash(readers[side].node, RT_SIM_KILL);
}
