#include "meta/server/move/marks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/log/manifest.h"
#include "meta/server/replica/identity.h"
#include "runtime/mem.h"

enum { IMPORTED_SIZE_MAX = 1 << 20 };

rt_err meta_mark_exists_now(struct rt_machine *machine, const char *directory, const char *name,
                            bool *exists, struct rt_why *why) {
    char *path = meta_path(directory, name);
    rt_err err = rt_path_exists_now(machine, path, exists);
    if (err) rt_why_write(why, "%s: %s", path, rt_err_text(err));
    rt_free(path);
    return err;
}

// THE ENDS OF ZOOKEEPER'S FILES

void meta_mark_end_print(const struct meta_zk_dirs *dirs, const struct meta_zk_end *end,
                         struct rt_buf *text) {
    rt_buf_print(text, "%" PRId64 "\t%" PRId64 "\t%" PRIu64 "\t%s\t%s\n", end->zxid, end->log,
                 end->offset, dirs->data_dir, dirs->log_dir);
}

// Ends the text at the separator, and moves past it.
static char *field_cut(char **text, const char *separator) {
    char *field = *text;
    *text += strcspn(field, separator);
    if (**text) *(*text)++ = '\0';
    return field;
}

static rt_err zk_server_unchanged_check(struct rt_machine *machine, char *line,
                                        struct rt_arena *arena, struct rt_why *why) {
    struct meta_zk_end end;
    struct meta_zk_dirs dirs;
    struct meta_zk_files files;
    int64_t later = 0;
    end.zxid = strtoll(field_cut(&line, "\t"), NULL, 10);
    end.log = strtoll(field_cut(&line, "\t"), NULL, 10);
    end.offset = strtoull(field_cut(&line, "\t"), NULL, 10) & INT64_MAX;
    dirs.data_dir = field_cut(&line, "\t");
    dirs.log_dir = line;
    if (!*line || meta_zk_files_list_now(machine, &dirs, arena, &files, NULL)) return RT_OK;
    if (meta_zk_end_compare_now(&files, &end, &later, NULL) || !later) return RT_OK;
    return rt_why_set(why, RT_EBUSY,
                      "ZooKeeper has moved on: %s ended at 0x%" PRIx64 " and now has 0x%" PRIx64,
                      dirs.data_dir, (uint64_t)end.zxid, (uint64_t)later);
}

rt_err meta_mark_ends_check_now(struct rt_machine *machine, struct rt_bytes text,
                                struct rt_why *why) {
    struct rt_arena arena = {0};
    rt_err err = RT_OK;
    for (char *rest = rt_arena_text(&arena, text); !err && *rest;)
        err = zk_server_unchanged_check(machine, field_cut(&rest, "\n"), &arena, why);
    rt_arena_fini(&arena);
    return err;
}

// THE START OF A SERVER

static rt_err import_still_current_check(struct rt_machine *machine, const char *data_dir,
                                         struct rt_why *why) {
    struct rt_buf text = {0};
    struct rt_why reason = {{0}};
    char *path = meta_path(data_dir, META_MARK_IMPORTED);
    rt_err err = meta_file_read_now(machine, path, IMPORTED_SIZE_MAX, &text);
    if (err) {
        rt_why_write(why, "%s: %s", path, rt_err_text(err));
    } else if ((err = meta_mark_ends_check_now(machine, rt_buf_bytes(&text), &reason)) != RT_OK) {
        rt_why_write(why,
                     "%s, which the import lacks. Stop ZooKeeper and import again; or, if this "
                     "server has the tree that clients use, remove %s",
                     reason.text, path);
    }
    rt_free(path);
    rt_buf_fini(&text);
    return err;
}

// Removes the mark of an earlier import whose data were moved away. With the mark left, the next
// start would refuse the data that the server gets from its cluster.
static rt_err imported_mark_remove(struct rt_machine *machine, const char *data_dir,
                                   struct rt_why *why) {
    char *path = meta_path(data_dir, META_MARK_IMPORTED);
    rt_err err = rt_path_remove_tree_now(machine, path);
    if (err) rt_why_write(why, "cannot remove %s: %s", path, rt_err_text(err));
    rt_free(path);
    return err;
}

static rt_err may_found_cluster_check(struct rt_machine *machine, const char *data_dir,
                                      bool *may_found, struct rt_why *why) {
    const struct meta_zk_dirs dirs = {data_dir, data_dir};
    struct meta_zk_files files = {0};
    struct rt_arena arena = {0};
    bool is_initialized = false;
    rt_err err = meta_mark_exists_now(machine, data_dir, "initialize", &is_initialized, why);
    if (err || is_initialized) return err;
    err = meta_zk_files_list_now(machine, &dirs, &arena, &files, why);
    *may_found = !files.snapshots.count && !files.logs.count;
    rt_arena_fini(&arena);
    return *may_found ? err : RT_OK;
}

struct marks {
    bool importing, imported, exported, identity, zookeeper;
};

static rt_err marks_list(struct rt_machine *machine, const char *data_dir, struct marks *marks,
                         struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(machine, data_dir, &listing, why);
    if (err) return err;
    for (size_t i = 0; i < listing.count; i++) {
        const char *name = listing.entries[i].name;
        marks->importing |= strcmp(name, META_MARK_IMPORTING) == 0;
        marks->imported |= strcmp(name, META_MARK_IMPORTED) == 0;
        marks->exported |= strcmp(name, META_MARK_EXPORTED) == 0;
        marks->identity |= strcmp(name, META_IDENTITY_NAME) == 0;
        marks->zookeeper |= strcmp(name, META_ZK_FOLDER) == 0;
    }
    rt_dir_listing_fini(&listing);
    return RT_OK;
}

rt_err meta_marks_check_now(struct rt_machine *machine, const char *data_dir, bool is_alone,
                            bool *may_found, struct rt_why *why) {
    struct marks marks = {0};
    *may_found = true;
    rt_err err = rt_dir_create_now(machine, data_dir, why);
    if (!err) err = marks_list(machine, data_dir, &marks, why);
    if (err) return err;
    if (marks.importing)
        return rt_why_set(
            why, RT_EBUSY,
            "the import into %s is not finished: repeat 'geminga restore' if that has "
            "begun it, else run 'geminga meta import --finish'; "
            "or, to give it up, remove the folder " META_MARK_IMPORTING " there",
            data_dir);
    if (marks.exported)
        return rt_why_set(why, RT_EBUSY,
                          "the tree in %s was exported to ZooKeeper. If ZooKeeper has served it, "
                          "these data are outdated: move IDENTITY, log, snapshots, store and "
                          "EXPORTED away. Otherwise discard the export and remove only EXPORTED",
                          data_dir);
    if (marks.identity)
        return marks.imported ? import_still_current_check(machine, data_dir, why) : RT_OK;
    if (marks.imported) err = imported_mark_remove(machine, data_dir, why);
    if (!err && marks.zookeeper) err = may_found_cluster_check(machine, data_dir, may_found, why);
    if (err || *may_found || !is_alone) return err;
    return rt_why_set(why, RT_EEXIST,
                      "%s has the data of ZooKeeper: run 'geminga meta import' first; or, to begin "
                      "with an empty tree, make the file 'initialize' there",
                      data_dir);
}
