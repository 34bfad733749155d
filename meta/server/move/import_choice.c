// Chooses among the servers of an ensemble as their election would: the highest epoch, then the
// highest zxid. A majority has stored every committed transaction, so the most advanced server of
// any majority has them all. A damaged server counts as absent.
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/move/import_internal.h"
#include "meta/server/move/marks.h"
#include "runtime/log.h"

struct candidate {
    struct meta_zk_files files;
    struct meta_zk_end end;
    bool is_usable;
};

struct choice {
    struct meta_import *import;
    struct candidate *candidates;
    size_t count;
    struct rt_why damage;  // of the last server that was set aside
};

static void candidate_exclude(struct choice *choice, struct candidate *candidate,
                              const struct rt_why *why) {
    candidate->is_usable = false;
    choice->damage = *why;
    if (choice->count > 1)
        rt_log_warn("import", "a server is left out from=%s reason=\"%s\"", candidate->files.name,
                    why->text);
}

static rt_err candidate_read(struct choice *choice, size_t at, struct rt_why *why) {
    struct meta_import *import = choice->import;
    const struct meta_zk_dirs *dirs = &import->options.sources[at];
    struct candidate *candidate = &choice->candidates[at];
    struct meta_zk_files *files = &candidate->files;
    rt_err err = meta_zk_files_list_now(import->machine, dirs, &import->arena, files, why);
    if (!err && !files->snapshots.count)
        err = rt_why_set(why, RT_ECORRUPT, "%s has no snapshot of ZooKeeper", files->name);
    if (!err && !files->logs.count && !import->options.ignores_missing_logs)
        err = rt_why_set(why, RT_ECORRUPT,
                         "%s has no transaction log: name ZooKeeper's dataLogDir behind a comma, "
                         "or give --without-logs if nothing was written after the snapshot",
                         dirs->log_dir);
    if (!err) err = meta_zk_end_find_now(files, &candidate->end, why);
    candidate->is_usable = !err;
    if (err == RT_ECORRUPT) candidate_exclude(choice, candidate, why);
    if (err) return err == RT_ECORRUPT ? RT_OK : err;
    meta_mark_end_print(dirs, &candidate->end, &import->ends);
    rt_log_info("import", "found a server from=%s id=%" PRIu64 " epoch=%" PRIu32 " zxid=0x%" PRIx64,
                files->name, files->id, files->epoch, (uint64_t)candidate->end.zxid);
    return RT_OK;
}

static rt_err duplicates_check(const struct choice *choice, struct rt_why *why) {
    for (size_t i = 0; i < choice->count; i++) {
        for (size_t j = 0; j < i; j++) {
            const struct candidate *x = &choice->candidates[j], *y = &choice->candidates[i];
            const struct meta_zk_files *a = &x->files, *b = &y->files;
            if (strcmp(a->name, b->name) == 0 || (a->id && a->id == b->id))
                return rt_why_set(why, RT_EINVAL, "%s and %s are of the same server", a->name,
                                  b->name);
            if (x->is_usable && y->is_usable && !(a->is_of_ensemble && b->is_of_ensemble))
                return rt_why_set(
                    why, RT_EINVAL,
                    "%s and %s are not of one ensemble: a file currentEpoch is missing", a->name,
                    b->name);
        }
    }
    return RT_OK;
}

static bool is_ahead(const struct candidate *a, const struct candidate *b) {
    if (a->files.epoch != b->files.epoch) return a->files.epoch > b->files.epoch;
    return a->end.zxid > b->end.zxid;
}

static struct candidate *most_advanced(const struct choice *choice) {
    struct candidate *best = NULL;
    for (size_t i = 0; i < choice->count; i++) {
        struct candidate *candidate = &choice->candidates[i];
        if (candidate->is_usable && (!best || is_ahead(candidate, best))) best = candidate;
    }
    return best;
}

// THE MAJORITY

static unsigned usable_count(const struct choice *choice, uint64_t id) {
    unsigned count = 0;
    for (size_t i = 0; i < choice->count; i++)
        count += choice->candidates[i].is_usable && (!id || choice->candidates[i].files.id == id);
    return count;
}

// Counts the participants in /zookeeper/config, which ZooKeeper's first snapshot may lack.
// Subtracts the sources that are observers from *given.
static unsigned configured_voter_count(const struct choice *choice, unsigned *given) {
    struct meta_copy *copy = &choice->import->copy;
    const struct meta_znode *node =
        meta_store_find_now(copy->store, RT_BYTES_LITERAL("/zookeeper/config"));
    char *rest = NULL, *text = node ? rt_arena_text(&copy->arena, node->data) : NULL;
    unsigned voters = 0;
    for (char *line; node && (line = strtok_r(text, "\n", &rest)) != NULL; text = NULL) {
        if (strncmp(line, "server.", strlen("server.")) != 0) continue;
        uint64_t id = strtoull(line + strlen("server."), NULL, 10);
        if (!strstr(line, ":observer"))
            voters++;
        else if (id && *given)
            *given -= usable_count(choice, id);
    }
    return voters;
}

// Returns the ensemble's number of voters; 0: unknown.
static unsigned voters_count(const struct choice *choice, unsigned *given) {
    const struct meta_import_options *options = &choice->import->options;
    if (options->servers) return options->servers;
    unsigned voters = configured_voter_count(choice, given);
    if (voters || options->member_count <= 1) return voters;
    for (unsigned i = 0; i < options->member_count; i++) voters += !options->members[i].is_observer;
    return voters;
}

static rt_err majority_check(const struct choice *choice, struct rt_why *why) {
    unsigned given = usable_count(choice, 0), voters = voters_count(choice, &given);
    if (voters && given > voters / 2) return RT_OK;
    if (!voters)
        return rt_why_set(why, RT_EINVAL,
                          "the files are of an ensemble, and do not tell its size: give the number "
                          "of its voting servers with --servers");
    return rt_why_set(why, RT_EINVAL,
                      "the files of %u of %u servers are given and usable, and may lack committed "
                      "changes: give --from for a majority. If the others are lost for good, "
                      "--servers 1 accepts the loss",
                      given, voters);
}

static rt_err copy_catch_up_from_best(struct choice *choice, struct candidate **chosen,
                                      struct rt_why *why) {
    struct meta_copy *copy = &choice->import->copy;
    copy->record.log = 0;  // offsets differ between the servers
    while ((*chosen = most_advanced(choice)) != NULL) {
        rt_err err = meta_copy_catch_up_now(copy, &(*chosen)->files, true, why);
        if (err != RT_ECORRUPT) return err;
        candidate_exclude(choice, *chosen, why);
    }
    *why = choice->damage;
    return RT_ECORRUPT;
}

rt_err import_choose_now(struct meta_import *import, struct rt_why *why) {
    struct choice choice = {.import = import, .count = import->options.source_count};
    struct candidate *chosen = NULL;
    choice.candidates = rt_arena_zero(&import->arena, choice.count, sizeof(*choice.candidates));
    rt_err err = RT_OK;
    for (size_t i = 0; i < choice.count && !err; i++) err = candidate_read(&choice, i, why);
    if (!err) err = duplicates_check(&choice, why);
    if (!err) err = copy_catch_up_from_best(&choice, &chosen, why);
    if (err) return err;
    import->source = chosen->files.name;
    import->epoch = chosen->files.epoch;
    err = chosen->files.is_of_ensemble ? majority_check(&choice, why) : RT_OK;
    if (!err || !import->options.rehearsal_dir) return err;
    rt_log_warn("import", "the real import needs more reason=\"%s\"", why->text);
    return RT_OK;
}
