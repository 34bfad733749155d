// Operators' commands that speak with the metadata service: `geminga init`, `geminga bookie drain`,
// the deletion of a record, and a walk through all records. Each runs as a process of one node.
#include <string.h>

#include "bookie/client/autorecovery/drain.h"
#include "bookie/server/node/layout.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/log/pages/walk.h"
#include "tests/sim/system/system.h"

enum { PATHS_MAX = 4096 };

static struct tool {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    unsigned region;
    void (*begin)(struct rt_machine *machine);
    const char *bookie, *counted, *deleted;
    bool is_done;
    char found[400];
} tool;

// What a process has. It is cleared for each command.
static struct {
    struct ledger_access access;
    struct bookie_layout layout;
    struct drain drain;
    struct meta_record_op op;
    struct rt_arena arena;
    const char *path, *paths[PATHS_MAX];
    unsigned path_count, record_count;
    const struct rt_bytes *folders, *pages;
    size_t folder_count, page_count;
} process;

static void tool_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    const struct ledger_access_options options = {.servers = region_metadata_address(tool.region),
                                                  .root = "/ledgers",
                                                  .session_timeout_ms = 6000};
    struct rt_why why = {{0}};
    (void)program;
    if (ledger_access_open(&process.access, rt_machine_loop(machine, 0), &options, &why))
        rule_broken("operators get answers", "%s", why.text);
    tool.begin(machine);
}

static void tool_run(unsigned region, void (*begin)(struct rt_machine *machine), const char *name) {
    tool.program.boot = tool_boot;
    if (!tool.node) tool.node = rt_sim_node_add(run.sim, "tool", 1, &tool.program);
    memset(&process, 0, sizeof(process));
    tool.region = region;
    tool.begin = begin;
    tool.is_done = false;
    rt_sim_start(tool.node);
    if (!flag_await(&tool.is_done, SECONDS(600)))
        rule_broken("operators get answers", "%s in %s does not end", name, region_names[region]);
    rt_sim_crash(tool.node, RT_SIM_KILL);
}

// FOUNDING

static void on_founded(struct bookie_layout *layout, rt_err err, const char *why) {
    (void)layout;
    if (err) rule_broken("servers start", "%s", why);
    tool.is_done = true;
}

static void founding_begin(struct rt_machine *machine) {
    process.layout = (struct bookie_layout){
        .client = process.access.meta, .root = "/ledgers", .done = on_founded};
    bookie_layout_make(&process.layout, machine);
}

void tool_found(unsigned region) {
    tool_run(region, founding_begin, "the founding");
}

// DRAINING

static void on_drained(struct drain *drain, rt_err err) {
    trace("the drain ends: %s %s", rt_err_name(err), drain->why.text);
    tool.is_done = true;
}

static void drain_begin(struct rt_machine *machine) {
    (void)machine;
    process.drain = (struct drain){.access = &process.access,
                                   .bookie = tool.bookie,
                                   .action = DRAIN_START,
                                   .waits = true,
                                   .racks_min = 1,
                                   .done = on_drained};
    drain_start(&process.drain);
}

bool tool_drain(unsigned region, const char *bookie) {
    tool.bookie = bookie;
    tool_run(region, drain_begin, "the drain");
    return process.drain.state == DRAIN_DRAINED;
}

// DELETING A RECORD

static void next_record_delete(struct meta_record_op *op, rt_err err) {
    if (err) rule_broken("operators get answers", "%s: %s", tool.deleted, rt_err_name(err));
    tool.is_done = process.path_count == 0;
    if (tool.is_done) return;
    meta_record_delete(process.access.records, op, rt_bytes_of(process.paths[--process.path_count]),
                       -1, next_record_delete);
}

static void on_deleted_children(struct meta_record_op *op, rt_err err) {
    process.paths[process.path_count++] = tool.deleted;
    for (size_t i = 0; !err && i < op->name_count && process.path_count < PATHS_MAX; i++) {
        process.paths[process.path_count++] = rt_arena_print(
            &process.arena, "%s/%.*s", tool.deleted, (int)op->names[i].size, op->names[i].data);
    }
    next_record_delete(op, err);
}

static void deletion_begin(struct rt_machine *machine) {
    (void)machine;
    meta_record_list(process.access.records, &process.op, rt_bytes_of(tool.deleted), &process.arena,
                     NULL, on_deleted_children);
}

void tool_delete_record(unsigned region, const char *path) {
    tool.deleted = path;
    tool_run(region, deletion_begin, "the deletion of a record");
}

// LEFTOVERS

static void walk_next(void);

static bool contains(struct rt_bytes data, const char *text) {
    return data.size && memmem(data.data, data.size, text, strlen(text));
}

static void leftover_report(struct rt_bytes data) {
    size_t at = (size_t)snprintf(tool.found, sizeof(tool.found) / 2, "%.150s ", process.path);
    for (size_t i = 0; i < data.size && at + 1 < sizeof(tool.found); i++) {
        if (data.data[i] >= ' ' && data.data[i] <= '~') tool.found[at++] = (char)data.data[i];
    }
    tool.found[at] = '\0';
    tool.is_done = true;
}

// The ledgers of transaction coordinators stay.
static void on_ledger(struct meta_record_op *op, rt_err err) {
    if (!err && !contains(op->data, "pulsar/system")) return leftover_report(op->data);
    walk_next();
}

static void on_children(struct meta_record_op *op, rt_err err) {
    const char *parent = strcmp(process.path, "/") == 0 ? "" : process.path;
    for (size_t i = 0; !err && i < op->name_count && process.path_count < PATHS_MAX; i++) {
        process.paths[process.path_count++] = rt_arena_print(
            &process.arena, "%s/%.*s", parent, (int)op->names[i].size, op->names[i].data);
    }
    walk_next();
}

static void walk_next(void) {
    tool.is_done = process.path_count == 0;
    if (tool.is_done) return;
    process.path = process.paths[--process.path_count];
    struct rt_bytes path = rt_bytes_of(process.path);
    bool is_of_intents = contains(path, MANAGED_INTENTS_PATH);
    bool is_intent = is_of_intents && path.size > strlen(MANAGED_INTENTS_PATH "/f");
    // Ledgers, and the pages that list them, follow the number of messages. Brokers take bundles
    // and store their load at times of their own.
    bool comes_and_goes = contains(path, "/ledgers/") || contains(path, BROKER_PAGES_ROOT) ||
                          contains(path, "/namespace/") || contains(path, "/loadbalance/");
    // An intent is what remains of a deleted ledger, so it counts only if it is asked for.
    bool counts_intents = tool.counted && strcmp(tool.counted, MANAGED_INTENTS_PATH) == 0;
    process.record_count += tool.counted && contains(path, tool.counted) && !comes_and_goes &&
                            (counts_intents ? is_intent : !is_of_intents);
    // Brokers delete the rules of a namespace ten minutes after its end.
    bool is_of_space = (contains(path, SPACE) || contains(path, "shop%2Fmain")) &&
                       !contains(path, "/admin/access/");
    if (!tool.counted && (is_intent || is_of_space)) return leftover_report(RT_BYTES("", 0));
    if (!tool.counted && contains(path, "/ledgers/0") && contains(path, "/L"))
        meta_record_read(process.access.records, &process.op, path, &process.arena, NULL,
                         on_ledger);
    else
        meta_record_list(process.access.records, &process.op, path, &process.arena, NULL,
                         on_children);
}

static void walk_begin(struct rt_machine *machine) {
    (void)machine;
    process.paths[process.path_count++] = "/";
    walk_next();
}

const char *tool_find_leftover(unsigned region) {
    tool.found[0] = '\0';
    tool_run(region, walk_begin, "the walk through the metadata");
    return tool.found[0] ? tool.found : NULL;
}

unsigned tool_count_records(unsigned region, const char *text) {
    tool.counted = text;
    tool_find_leftover(region);
    tool.counted = NULL;
    return process.record_count;
}

// DROPPED PAGES

static void folder_next(void);

// A record that could not be read counts as one that has dropped its pages.
static void on_topic(struct meta_record_op *op, rt_err err) {
    struct broker_log_record record = {0};
    if (!err) err = broker_record_decode(op->data, &process.arena, &record);
    for (size_t i = 0; i < process.page_count; i++) {
        enum broker_page_kind kind = BROKER_PAGE_ROWS;
        uint64_t id = 0;
        if (!broker_page_name_parse(process.pages[i], &kind, &id) || kind != BROKER_PAGE_ROWS)
            continue;
        process.record_count += err || (op->version > broker_page_id_version(id) &&
                                        !broker_directory_has_id(&record.directory, id));
    }
    folder_next();
}

static size_t children_count(const struct meta_record_op *op, rt_err err) {
    process.record_count += err && err != RT_ENOTFOUND;  // the caller has to ask again
    return err ? 0 : op->name_count;
}

static void on_pages(struct meta_record_op *op, rt_err err) {
    struct rt_buf name = {0};
    process.pages = op->names;
    process.page_count = children_count(op, err);
    broker_pages_folder_parse(process.folders[process.folder_count], &name);
    const char *path = broker_record_path(rt_buf_bytes(&name), &process.arena);
    rt_buf_fini(&name);
    meta_record_read(process.access.records, op, rt_bytes_of(path), &process.arena, NULL, on_topic);
}

static void folder_next(void) {
    tool.is_done = process.folder_count == 0;
    if (tool.is_done) return;
    const struct rt_bytes folder = process.folders[--process.folder_count];
    const char *path =
        rt_arena_print(&process.arena, BROKER_PAGES_ROOT "/%.*s", (int)folder.size, folder.data);
    meta_record_list(process.access.records, &process.op, rt_bytes_of(path), &process.arena, NULL,
                     on_pages);
}

static void on_folders(struct meta_record_op *op, rt_err err) {
    process.folders = op->names;
    process.folder_count = children_count(op, err);
    folder_next();
}

static void folders_list(struct rt_machine *machine) {
    (void)machine;
    meta_record_list(process.access.records, &process.op, RT_BYTES_LITERAL(BROKER_PAGES_ROOT),
                     &process.arena, NULL, on_folders);
}

unsigned tool_count_dropped_pages(unsigned region) {
    tool_run(region, folders_list, "the walk through the pages");
    trace("%s has %u dropped pages", region_names[region], process.record_count);
    return process.record_count;
}
