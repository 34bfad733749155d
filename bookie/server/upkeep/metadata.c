#include "bookie/server/upkeep/metadata.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/bookkeeper/underreplication.h"
#include "runtime/log.h"

enum { PATH_SIZE = 512 };

// PATHS

static struct rt_bytes under_root(const struct bookie_metadata_session *metadata,
                                  char path[PATH_SIZE], const char *name) {
    snprintf(path, PATH_SIZE, "%.400s%s", metadata->options->root, name);
    return rt_bytes_of(path);
}

static struct rt_bytes ledger_path(const struct bookie_metadata_session *metadata,
                                   char path[PATH_SIZE], int64_t ledger, bool is_long) {
    char name[PROTO_LEDGER_PATH_SIZE];
    proto_ledger_path_in(ledger, is_long, name);
    return under_root(metadata, path, name);
}

static struct meta_client *client_now(const struct bookie_metadata_session *metadata) {
    struct bookie_upkeep_events *events = metadata->options->events;
    return metadata->is_over ? NULL : events->metadata(events);
}

struct meta_client *bookie_metadata_session_client(const struct bookie_metadata_session *metadata) {
    struct meta_client *client = client_now(metadata);
    bool is_same =
        client && metadata->session && meta_client_session_id(client) == metadata->session;
    return is_same ? client : NULL;
}

static bool is_absence(const struct meta_client_op *op, rt_err err) {
    return err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NONODE;
}

// WITHOUT A CLIENT a request fails in a later turn of the loop, like any other.

struct refusal {
    struct rt_task task;
    struct bookie_metadata_session *metadata;
    struct bookie_metadata_read *read;
};

static void refusal_run(struct rt_task *task) {
    struct refusal refusal = *rt_container_of(task, struct refusal, task);
    rt_free(rt_container_of(task, struct refusal, task));
    if (refusal.read)
        refusal.read->done(refusal.read, RT_ERESET, NULL);
    else
        refusal.metadata->done(refusal.metadata, RT_ERESET);
}

static void refuse(struct bookie_metadata_session *metadata, struct bookie_metadata_read *read) {
    if (metadata->is_over) return;
    struct refusal *refusal = RT_NEW(struct refusal);
    refusal->metadata = metadata;
    refusal->read = read;
    rt_task_init(&refusal->task, refusal_run, "upkeep.no_metadata");
    rt_defer(rt_loop_current(), &refusal->task);
}

// SYNC

static void synced(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    (void)reply;
    struct meta_client *client = err ? NULL : client_now(metadata);
    metadata->session = client ? meta_client_session_id(client) : 0;
    metadata->done(metadata, err ? err : client ? RT_OK : RT_ERESET);
}

void bookie_metadata_session_sync(struct bookie_metadata_session *metadata) {
    struct meta_client *client = client_now(metadata);
    char path[PATH_SIZE];
    metadata->session = 0;
    if (!client) return refuse(metadata, NULL);
    meta_client_sync(client, &metadata->op, under_root(metadata, path, ""), synced);
}

// LISTING A RANGE. The names of its nodes are L and the last four digits of the ledger id.

static void names_note(struct bookie_metadata_session *metadata,
                       const struct proto_zk_strings *names) {
    for (size_t i = 0; i < names->count; i++) {
        struct rt_bytes name = names->items[i];
        unsigned last = 0, digits = 0;
        if (name.size != 5 || name.data[0] != 'L') continue;
        while (digits < 4 && name.data[1 + digits] >= '0' && name.data[1 + digits] <= '9')
            last = last * 10 + (unsigned)(name.data[1 + digits++] - '0');
        if (digits == 4) metadata->known[last / 8] |= (uint8_t)(1u << last % 8);
    }
}

static void names_ask(struct bookie_metadata_session *metadata);

static void names_read(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    if (err && !is_absence(op, err)) return metadata->done(metadata, err);
    if (!err) names_note(metadata, &reply->body.names);
    if (metadata->is_long) return metadata->done(metadata, RT_OK);
    metadata->is_long = true;
    names_ask(metadata);
}

static void names_ask(struct bookie_metadata_session *metadata) {
    struct meta_client *client = bookie_metadata_session_client(metadata);
    char path[PATH_SIZE];
    if (!client) return refuse(metadata, NULL);
    struct rt_bytes parent =
        ledger_path(metadata, path, metadata->range * BOOKIE_RANGE, metadata->is_long);
    while (parent.data[parent.size - 1] != '/') parent.size--;
    parent.size--;
    meta_client_children(client, &metadata->op, parent, NULL, names_read);
}

void bookie_metadata_session_list(struct bookie_metadata_session *metadata, int64_t range) {
    metadata->range = range;
    metadata->is_long = proto_ledger_id_is_long(range * BOOKIE_RANGE);
    memset(metadata->known, 0, sizeof(metadata->known));
    names_ask(metadata);
}

bool bookie_metadata_session_knows(const struct bookie_metadata_session *metadata, int64_t ledger) {
    assert(ledger / BOOKIE_RANGE == metadata->range);
    unsigned last = (unsigned)(ledger % BOOKIE_RANGE);
    return metadata->known[last / 8] & 1u << last % 8;
}

// READING ONE LEDGER

static void read_ask(struct bookie_metadata_read *read);

static void read_answered(struct meta_client_op *op, rt_err err,
                          const struct proto_zk_reply *reply) {
    struct bookie_metadata_read *read = rt_container_of(op, struct bookie_metadata_read, op);
    if (!is_absence(op, err)) return read->done(read, err, err ? NULL : &reply->body.data);
    if (read->is_long) return read->done(read, RT_OK, NULL);
    read->is_long = true;
    read_ask(read);
}

static void read_ask(struct bookie_metadata_read *read) {
    struct bookie_metadata_session *metadata = read->metadata;
    struct meta_client *client = bookie_metadata_session_client(metadata);
    char path[PATH_SIZE];
    if (!client) return refuse(metadata, read);
    meta_client_get(client, &read->op, ledger_path(metadata, path, read->ledger, read->is_long),
                    NULL, read_answered);
}

void bookie_metadata_session_read(struct bookie_metadata_session *metadata,
                                  struct bookie_metadata_read *read) {
    read->metadata = metadata;
    read->is_long = proto_ledger_id_is_long(read->ledger);
    read_ask(read);
}

// CHECKING THE ROOT

// Pulsar 4.2 can migrate the metadata to another store. Ledgers that are created there exist, but
// are missing here. A migration that has not started, or has failed, does not count.
bool bookie_metadata_are_moving(struct rt_bytes record) {
    static const char *const phases[] = {"\"NOT_STARTED\"", "\"FAILED\""};
    for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
        if (record.size && memmem(record.data, record.size, phases[i], strlen(phases[i])))
            return false;
    }
    return true;
}

static void migration_read(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    if (is_absence(op, err)) return metadata->done(metadata, RT_OK);
    if (err) return metadata->done(metadata, err);
    if (!bookie_metadata_are_moving(reply->body.data)) return metadata->done(metadata, RT_OK);
    rt_log_error(
        "upkeep",
        "Pulsar is moving the metadata to another store, or has moved it: no ledger is deleted");
    metadata->done(metadata, RT_EINVAL);
}

static void move_ask(struct bookie_metadata_session *metadata) {
    struct meta_client *client = bookie_metadata_session_client(metadata);
    if (!client) return refuse(metadata, NULL);
    meta_client_get(client, &metadata->op, RT_BYTES_LITERAL(BOOKIE_MOVE_PATH), NULL,
                    migration_read);
}

static void foreign(struct bookie_metadata_session *metadata) {
    rt_log_error("upkeep",
                 "the metadata belongs to another cluster, or the cluster was created again: "
                 "no ledger is deleted root=%s",
                 metadata->options->root);
    metadata->done(metadata, RT_EINVAL);
}

static void cookie_read(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    (void)reply;
    if (err && !is_absence(op, err)) return metadata->done(metadata, err);
    if (err) return foreign(metadata);
    move_ask(metadata);
}

// The cluster had no INSTANCEID when this bookie started. Then only the cookie of this bookie
// distinguishes it from a cluster that was created again at the same place, where all ledgers are
// missing.
static void cookie_ask(struct bookie_metadata_session *metadata) {
    struct meta_client *client = bookie_metadata_session_client(metadata);
    char path[2 * PATH_SIZE];
    if (!client) return refuse(metadata, NULL);
    snprintf(path, sizeof(path), "%.400s/cookies/%.500s", metadata->options->root,
             metadata->options->bookie_id);
    meta_client_get(client, &metadata->op, rt_bytes_of(path), NULL, cookie_read);
}

static void instance_read(struct meta_client_op *op, rt_err err,
                          const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    struct rt_bytes own = metadata->options->instance;
    if (err && !is_absence(op, err)) return metadata->done(metadata, err);
    if (!own.size) return cookie_ask(metadata);
    if (err || !rt_bytes_equal(reply->body.data, own)) return foreign(metadata);
    move_ask(metadata);
}

// Pulsar's ledger manager uses the same paths as the hierarchical one.
static bool is_understood(struct rt_bytes layout) {
    static const char *const endings[] = {"HierarchicalLedgerManagerFactory",
                                          "PulsarLedgerManagerFactory"};
    struct rt_bytes factory;
    int version;
    if (proto_layout_decode(layout, &factory, &version)) return false;
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
        struct rt_bytes ending = rt_bytes_of(endings[i]);
        if (factory.size < ending.size) continue;
        if (rt_bytes_equal(rt_bytes_skip(factory, factory.size - ending.size), ending)) return true;
    }
    return false;
}

// Pulsar's initialize-cluster-metadata does not create LAYOUT. BookKeeper then uses the
// hierarchical layout.
static void layout_read(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    char path[PATH_SIZE];
    if (err && !is_absence(op, err)) return metadata->done(metadata, err);
    if (!err && !is_understood(reply->body.data)) {
        rt_log_error(
            "upkeep",
            "the ledger layout in the metadata is not supported: no ledger is deleted root=%s",
            metadata->options->root);
        return metadata->done(metadata, RT_EINVAL);
    }
    struct meta_client *client = bookie_metadata_session_client(metadata);
    if (!client) return refuse(metadata, NULL);
    meta_client_get(client, &metadata->op, under_root(metadata, path, "/INSTANCEID"), NULL,
                    instance_read);
}

void bookie_metadata_session_check_root(struct bookie_metadata_session *metadata) {
    struct meta_client *client = bookie_metadata_session_client(metadata);
    char path[PATH_SIZE];
    if (!client) return refuse(metadata, NULL);
    meta_client_get(client, &metadata->op, under_root(metadata, path, "/LAYOUT"), NULL,
                    layout_read);
}

// PINS

static const struct {
    const char *path;
    bool is_renewed;  // by each write
} pins[BOOKIE_PINS] = {{PROTO_PIN_PATH, false}, {PROTO_STANDBY_PIN_PATH, true}};

static void pin_read(struct bookie_metadata_session *metadata);

static void pin_found(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_metadata_session *metadata =
        rt_container_of(op, struct bookie_metadata_session, op);
    const unsigned at = metadata->next_pin++;
    if (err && !is_absence(op, err)) return metadata->done(metadata, err);
    if (!err)
        metadata->pins.zxids[at] =
            pins[at].is_renewed ? reply->body.stat.mzxid : reply->body.stat.czxid;
    if (metadata->next_pin < BOOKIE_PINS) return pin_read(metadata);
    metadata->done(metadata, RT_OK);
}

static void pin_read(struct bookie_metadata_session *metadata) {
    struct meta_client *client = bookie_metadata_session_client(metadata);
    char path[PATH_SIZE];
    if (!client) return refuse(metadata, NULL);
    meta_client_exists(client, &metadata->op,
                       under_root(metadata, path, pins[metadata->next_pin].path), NULL, pin_found);
}

void bookie_metadata_session_find_pins(struct bookie_metadata_session *metadata) {
    metadata->pins = (struct bookie_pins){0};
    metadata->next_pin = 0;
    pin_read(metadata);
}
