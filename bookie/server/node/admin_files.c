// Lists the files of a bookie by type. A worker reads the directories, because that may be slow.
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/admin.h"
#include "runtime/file.h"
#include "runtime/text/suffix.h"
#include "runtime/work.h"

enum { PATH_SIZE = 1024 };

struct files {
    struct rt_work work;
    struct rt_http_request *request;
    const char *type;  // NULL: all types
    unsigned shard_count;
    struct rt_buf journals, entry_logs, indexes;  // names
    json_t *json;
    rt_err err;
    struct rt_why why;
};

// Each name is followed by a tab, as in BookKeeper. From shard 1 on it begins with the folder.
static void dir_add(struct files *files, const struct bookie_shard *shard, const char *directory,
                    const char *below, const char *ending, struct rt_buf *names) {
    const char *folder = shard->options.index ? strrchr(directory, '/') + 1 : "";
    char path[PATH_SIZE];
    struct rt_dir_listing listing;
    if (files->err) return;
    snprintf(path, sizeof(path), "%.1000s/%s", directory, below);
    files->err = rt_dir_list_now(shard->machine, path, &listing, &files->why);
    if (files->err) return;
    for (size_t i = 0; i < listing.count; i++) {
        if (!listing.entries[i].is_dir &&
            rt_bytes_ends_with(rt_bytes_of(listing.entries[i].name), ending))
            rt_buf_print(names, "%s%s%s\t", folder, folder[0] ? "/" : "", listing.entries[i].name);
    }
    rt_dir_listing_fini(&listing);
}

static bool is_wanted(const struct files *files, const char *type) {
    static const char *const types[] = {"journal", "entrylog", "index"};
    for (size_t i = 0; files->type && i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(files->type, types[i]) == 0) return strcmp(type, types[i]) == 0;
    }
    return true;
}

static void file_names_add(struct files *files, const char *label, struct rt_buf *names) {
    rt_json_set_text(files->json, label, rt_buf_bytes(names));
    rt_buf_fini(names);
}

// Uses only what never changes in a shard.
static void shard_add(struct files *files, const struct bookie_shard *shard) {
    const struct bookie_config *config = &shard->config;
    for (unsigned i = 0; is_wanted(files, "journal") && i < config->journal_count; i++)
        dir_add(files, shard, config->journal_dirs[i], "current", ".journal", &files->journals);
    for (unsigned i = 0; is_wanted(files, "entrylog") && i < config->ledger_dir_count; i++)
        dir_add(files, shard, config->ledger_dirs[i], "current", ".gel", &files->entry_logs);
    if (is_wanted(files, "index"))
        dir_add(files, shard, config->index_dir, "index", "", &files->indexes);
}

static void files_run(struct rt_work *work) {
    struct files *files = rt_container_of(work, struct files, work);
    const struct bookie_node *node = bookie_admin_node(files->request);
    for (unsigned i = 0; i < files->shard_count; i++) shard_add(files, node->shards[i]);
    if (is_wanted(files, "journal")) file_names_add(files, "journal files", &files->journals);
    if (is_wanted(files, "entrylog")) file_names_add(files, "entrylog files", &files->entry_logs);
    if (is_wanted(files, "index")) file_names_add(files, "index files", &files->indexes);
}

static void files_ran(struct rt_work *work) {
    struct files *files = rt_container_of(work, struct files, work);
    if (!files->err) return bookie_admin_reply(files->request, files->json);
    json_decref(files->json);
    rt_http_reply_reason(files->request, 500, files->why.text);
}

void bookie_admin_list_files(struct rt_http_request *request) {
    struct files *files = rt_arena_zero(rt_http_arena(request), 1, sizeof(*files));
    files->request = request;
    files->type = rt_http_query(request, "file_type");
    files->shard_count = bookie_admin_node(request)->shard_count;
    files->json = json_object();
    rt_work_submit(&files->work, rt_http_loop(request), files_run, files_ran, "bookie.files");
}
