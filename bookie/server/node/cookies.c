#include "bookie/server/node/cookies.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "bookie/server/node/cookie_paths.h"
#include "bookie/server/node/shard_config.h"
#include "runtime/digest/crc32c.h"
#include "runtime/file.h"
#include "runtime/log.h"

enum { PATH_SIZE = 1024, COOKIE_MAX = 64 * 1024 };

// COOKIE FILES

static void version_path(char path[PATH_SIZE], const char *directory, const char *suffix) {
    snprintf(path, PATH_SIZE, "%.900s/current/VERSION%s", directory, suffix);
}

static rt_err file_load_now(struct rt_machine *machine, const char *path, struct rt_arena *arena,
                            struct rt_bytes *text, struct rt_why *why) {
    struct rt_file *file;
    uint64_t size = 0;
    size_t got = 0;
    rt_err err = rt_file_open_now(machine, path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_size_now(file, &size);
    uint8_t *memory = NULL;
    if (!err && size > COOKIE_MAX) err = RT_ETOOBIG;
    if (!err) {
        memory = rt_arena_alloc(arena, (size_t)size + 1);
        err = rt_file_read_now(file, 0, memory, (size_t)size, &got);
    }
    rt_file_close_now(file);
    *text = RT_BYTES(memory, got);
    return err ? rt_why_set(why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

rt_err bookie_file_replace_now(struct rt_machine *machine, const char *directory, const char *name,
                               const char *fresh_name, struct rt_bytes text, struct rt_why *why) {
    char path[PATH_SIZE], fresh[PATH_SIZE], current[PATH_SIZE];
    struct rt_file *file = NULL;
    snprintf(current, sizeof(current), "%.900s/current", directory);
    snprintf(path, sizeof(path), "%.900s/current/%.30s", directory, name);
    snprintf(fresh, sizeof(fresh), "%.900s/current/%.30s", directory, fresh_name);
    rt_err err = rt_dir_create_now(machine, current, why);
    if (!err)
        err = rt_file_open_now(machine, fresh, RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING,
                               &file, why);
    if (err) return err;
    err = rt_file_truncate_now(file, 0);
    if (!err) err = rt_file_write_now(file, 0, text);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    if (!err) err = rt_path_rename_now(machine, fresh, path);
    if (!err) err = rt_dir_sync_now(machine, current);
    return err ? rt_why_set(why, err, "%s: %s", path, rt_err_text(err)) : RT_OK;
}

// Makes the names of the directory and of all its parents durable. An earlier start may have
// created them and failed before it had synced them.
static rt_err names_sync_now(struct rt_machine *machine, const char *directory,
                             struct rt_why *why) {
    char path[PATH_SIZE];
    snprintf(path, sizeof(path), "%.900s/current", directory);
    rt_err err = rt_dir_sync_now(machine, path);
    for (char *slash = strrchr(path, '/'); slash && !err; slash = strrchr(path, '/')) {
        *slash = '\0';
        err = rt_dir_sync_now(machine, slash == path ? "/" : path);
        if (err == RT_EACCESS) err = RT_OK;  // then this bookie did not create it
    }
    if (!err && directory[0] != '/') err = rt_dir_sync_now(machine, ".");
    return err ? rt_why_set(why, err, "cannot sync the directories of %s: %s", directory,
                            rt_err_text(err))
               : RT_OK;
}

// THE COPY OF A COOKIE

static void copy_load_now(struct rt_machine *machine, struct rt_arena *arena,
                          struct bookie_cookie_dir *dir) {
    char path[PATH_SIZE];
    struct rt_bytes content = {0};
    version_path(path, dir->path, ".copy");
    if (file_load_now(machine, path, arena, &content, NULL)) return;
    struct rt_reader r = rt_reader_over(content);
    uint32_t crc = rt_read_be32(&r);
    struct rt_bytes text = rt_read_rest(&r);
    if (!rt_reader_failed(&r) && crc == rt_crc32c(0, text)) dir->copy = text;
}

// An error is harmless: the next start tries again.
static void copy_store_now(struct rt_machine *machine, struct bookie_cookie_dir *dir) {
    struct rt_buf content = {0};
    struct rt_writer w = rt_writer_into(&content);
    rt_write_be32(&w, rt_crc32c(0, dir->text));
    rt_write_bytes(&w, dir->text);
    if (!bookie_file_replace_now(machine, dir->path, "VERSION.copy", "VERSION.new",
                                 rt_buf_bytes(&content), NULL))
        dir->copy = dir->text;
    rt_buf_fini(&content);
}

static bool is_damaged_form(struct rt_bytes text, struct rt_bytes copy) {
    unsigned bits = 0;
    if (text.size > copy.size) return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 0) return true;
        bits += (unsigned)__builtin_popcount(text.data[i] ^ copy.data[i]);
    }
    return bits == (text.size == copy.size ? 1 : 0);
}

// READING THE DIRECTORIES

static bool is_housekeeping(const char *name) {
    static const char *const names[] = {"LOCK",         "lost+found", "VERSION",    "VERSION.new",
                                        "VERSION.copy", "RESERVE",    "RESERVE.new"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) return true;
    }
    return false;
}

static rt_err emptiness_look_now(struct rt_machine *machine, const char *path, bool *is_empty,
                                 struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(machine, path, &listing, why);
    if (err) return err;
    *is_empty = true;
    for (size_t i = 0; i < listing.count; i++) {
        if (!is_housekeeping(listing.entries[i].name)) *is_empty = false;
    }
    rt_dir_listing_fini(&listing);
    return RT_OK;
}

// Takes the rule from the text of a file. An interrupted start leaves a rule with fewer shards in
// some directories.
static rt_err rule_adopt(struct bookie_cookies *cookies, struct bookie_cookie_dir *dir,
                         struct rt_bytes *text, struct rt_why *why) {
    struct bookie_shard_rule rule;
    rt_err err = bookie_shard_rule_decode(text, &rule);
    if (err == RT_EUNSUPPORTED)
        return rt_why_set(why, err, "its shards were made by a later version of geminga");
    if (err) return rt_why_set(why, err, "the line with the shards is malformed");
    dir->shard_count = bookie_shard_count(&rule);
    if (dir->shard_count > bookie_shard_count(&cookies->rule)) cookies->rule = rule;
    if (dir->shard_count < bookie_shard_count(&cookies->rule) ||
        bookie_shard_rule_equal(&rule, &cookies->rule))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "its line with the shards differs from another directory's");
}

// `text` is the rest of the file behind the rule.
static rt_err version_read_now(struct rt_machine *machine, struct bookie_cookies *cookies,
                               struct bookie_cookie_dir *dir, struct rt_bytes *text,
                               struct rt_why *why) {
    char path[PATH_SIZE];
    version_path(path, dir->path, "");
    rt_err err = rt_path_exists_now(machine, path, &dir->has_cookie);
    if (err) return err;
    if (dir->has_cookie) err = file_load_now(machine, path, &cookies->arena, &dir->text, why);
    copy_load_now(machine, &cookies->arena, dir);
    dir->is_damaged =
        dir->copy.size && (err ? err == RT_EIO : is_damaged_form(dir->text, dir->copy));
    if (dir->is_damaged) {
        rt_log_warn("bookie", "a cookie is damaged or missing, VERSION.copy is used path=%s", path);
        dir->has_cookie = true;
        dir->text = dir->copy;
        err = RT_OK;
    }
    if (!dir->has_cookie) return RT_OK;
    *text = dir->text;
    if (!err) err = rule_adopt(cookies, dir, text, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

// The rule is durable before a shard has a folder. Without it the entries in that folder would be
// reported as missing.
static rt_err folders_look_now(struct rt_machine *machine, const struct bookie_cookies *cookies,
                               struct bookie_cookie_dir *dir, struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(machine, dir->path, &listing, why);
    if (err) return err;
    for (size_t i = 0; i < listing.count && !err; i++) {
        unsigned shard = bookie_shard_of_folder(rt_bytes_of(listing.entries[i].name));
        if (shard) dir->is_empty = false;
        if (shard >= bookie_shard_count(&cookies->rule))
            err = rt_why_set(why, RT_EINVAL,
                             "%s has the folder %s, but no current/VERSION names that shard: "
                             "restore these files, or empty all directories",
                             dir->path, listing.entries[i].name);
    }
    rt_dir_listing_fini(&listing);
    return err;
}

static rt_err dir_look_now(struct rt_machine *machine, struct bookie_cookies *cookies,
                           struct bookie_cookie_dir *dir, struct rt_why *why) {
    char path[PATH_SIZE];
    struct rt_bytes text = {0};
    snprintf(path, sizeof(path), "%.900s/current", dir->path);
    rt_err err = rt_dir_create_now(machine, path, why);
    if (!err) err = emptiness_look_now(machine, path, &dir->is_empty, why);
    if (!err) err = version_read_now(machine, cookies, dir, &text, why);
    if (err || !dir->has_cookie) return err;
    version_path(path, dir->path, "");
    err = proto_cookie_decode(text, &cookies->arena, &dir->cookie, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

static void dir_add(struct bookie_cookies *cookies, const char *path) {
    for (unsigned i = 0; i < cookies->count; i++) {
        if (strcmp(cookies->dirs[i].path, path) == 0) return;
    }
    cookies->dirs[cookies->count++].path = path;
}

static void dirs_add(struct bookie_cookies *cookies, const struct bookie_config *config) {
    for (unsigned i = 0; i < config->journal_count; i++) dir_add(cookies, config->journal_dirs[i]);
    for (unsigned i = 0; i < config->ledger_dir_count; i++)
        dir_add(cookies, config->ledger_dirs[i]);
    dir_add(cookies, config->index_dir);
}

static struct rt_bytes joined(struct rt_arena *arena, const char *const *items, unsigned count,
                              const char *separator, bool counted) {
    struct rt_buf text = {0};
    if (counted) rt_buf_print(&text, "%u%s", count, separator);
    for (unsigned i = 0; i < count; i++) rt_buf_print(&text, "%s%s", i ? separator : "", items[i]);
    struct rt_bytes copy = rt_arena_copy(arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return copy;
}

void bookie_cookie_make(const struct bookie_config *config, const char *bookie_id,
                        struct rt_arena *arena, struct proto_cookie *cookie) {
    *cookie = (struct proto_cookie){0};
    cookie->bookie = rt_arena_copy(arena, rt_bytes_of(bookie_id));
    cookie->journal_dirs = joined(arena, config->journal_dirs, config->journal_count, ",", false);
    cookie->ledger_dirs = joined(arena, config->ledger_dirs, config->ledger_dir_count, "\t", true);
    cookie->has_index_dirs = config->index_dir != config->ledger_dirs[0];
    if (cookie->has_index_dirs)
        cookie->index_dirs = joined(arena, &config->index_dir, 1, "\t", true);
}

rt_err bookie_cookies_open_now(struct rt_machine *machine, const struct bookie_config *config,
                               const char *bookie_id, struct bookie_cookies *cookies,
                               struct rt_why *why) {
    rt_err err = RT_OK;
    *cookies = (struct bookie_cookies){0};
    bookie_cookie_make(config, bookie_id, &cookies->arena, &cookies->own);
    dirs_add(cookies, config);
    for (unsigned i = 0; i < cookies->count && !err; i++)
        err = dir_look_now(machine, cookies, &cookies->dirs[i], why);
    for (unsigned i = 0; i < cookies->count && !err; i++)
        err = folders_look_now(machine, cookies, &cookies->dirs[i], why);
    return err;
}

rt_err bookie_cookies_rule_now(struct rt_machine *machine, const struct bookie_config *config,
                               struct bookie_shard_rule *rule, const char **damaged,
                               struct rt_why *why) {
    struct bookie_cookies cookies = {0};
    struct rt_bytes text;
    rt_err err = RT_OK;
    dirs_add(&cookies, config);
    for (unsigned i = 0; i < cookies.count && !err; i++)
        err = version_read_now(machine, &cookies, &cookies.dirs[i], &text, why);
    for (unsigned i = 0; i < cookies.count && !err; i++)
        err = folders_look_now(machine, &cookies, &cookies.dirs[i], why);
    *rule = cookies.rule;
    *damaged = NULL;
    for (unsigned i = 0; i < cookies.count; i++) {
        if (cookies.dirs[i].is_damaged) *damaged = cookies.dirs[i].path;
    }
    bookie_cookies_fini(&cookies);
    return err;
}

bool bookie_cookies_are_empty(const struct bookie_cookies *cookies) {
    for (unsigned i = 0; i < cookies->count; i++) {
        if (!cookies->dirs[i].is_empty) return false;
    }
    return true;
}

void bookie_cookies_fini(struct bookie_cookies *cookies) {
    rt_arena_fini(&cookies->arena);
    *cookies = (struct bookie_cookies){0};
}

// COMPARING COOKIES

static rt_err differ(struct rt_why *why, const char *where, const char *what, struct rt_bytes there,
                     struct rt_bytes here) {
    return rt_why_set(why, RT_EINVAL, "%s: the cookie has %s '%.*s', but this bookie has '%.*s'",
                      where, what, (int)there.size, (const char *)there.data, (int)here.size,
                      (const char *)here.data);
}

static rt_err dirs_differ(struct rt_why *why, const char *where, const char *key,
                          struct rt_bytes there, struct rt_bytes here) {
    rt_err err = differ(why, where, key, there, here);
    return why ? rt_why_set(why, err, "%s. Give the directories of the cookie, in its order",
                            why->text)
               : err;
}

// Internal flags besides those of cookies.h.
enum {
    MAY_LACK_INSTANCE = 1 << 8,  // a cookie may lack the instance id that the cluster got later
    MAY_RESPELL = 1 << 9         // a cookie may name the same directories by other paths
};

static rt_err bookie_differs(struct rt_why *why, const char *where, struct rt_bytes there,
                             struct rt_bytes here) {
    return rt_why_set(
        why, RT_EINVAL,
        "%s: the cookie belongs to bookie '%.*s', but this bookie is '%.*s'. If only the address "
        "of this computer has changed, set bookieId=%.*s, the id under which ledgers know this "
        "bookie. New bookies keep their id with useHostNameAsBookieID=true",
        where, (int)there.size, (const char *)there.data, (int)here.size, (const char *)here.data,
        (int)there.size, (const char *)there.data);
}

static rt_err compare(const struct proto_cookie *there, const struct proto_cookie *here,
                      unsigned allowed, const char *where, struct rt_why *why) {
    if (!rt_bytes_equal(there->bookie, here->bookie))
        return bookie_differs(why, where, there->bookie, here->bookie);
    bool has_other = there->has_instance && here->has_instance &&
                     !rt_bytes_equal(there->instance, here->instance);
    bool may_lack = !there->has_instance && (allowed & (unsigned)MAY_LACK_INSTANCE);
    if (has_other || (there->has_instance != here->has_instance && !may_lack))
        return differ(why, where, "the cluster (instanceId)", there->instance, here->instance);
    if (allowed & (unsigned)BOOKIE_COOKIES_MAY_MOVE) return RT_OK;
    if ((allowed & (unsigned)MAY_RESPELL) && bookie_cookie_paths_match(there, here)) return RT_OK;
    bool may_grow = allowed & (unsigned)BOOKIE_COOKIES_MAY_GROW;
    if (!rt_bytes_equal(there->journal_dirs, here->journal_dirs))
        return dirs_differ(why, where, "journalDirectories", there->journal_dirs,
                           here->journal_dirs);
    if (!may_grow && !rt_bytes_equal(there->ledger_dirs, here->ledger_dirs))
        return dirs_differ(why, where, "ledgerDirectories", there->ledger_dirs, here->ledger_dirs);
    bool same_index =
        there->has_index_dirs == here->has_index_dirs &&
        (!here->has_index_dirs || rt_bytes_equal(there->index_dirs, here->index_dirs));
    if (!same_index)
        return dirs_differ(why, where, "indexDirectories", there->index_dirs, here->index_dirs);
    return RT_OK;
}

// Returns whether all directories of `few` are in `many`. Both have the form "count\tdir\tdir".
static bool is_part_of(struct rt_bytes few, struct rt_bytes many) {
    const uint8_t *at = memchr(few.data, '\t', few.size), *end = few.data + few.size;
    while (at) {
        const uint8_t *name = at + 1, *next = memchr(name, '\t', (size_t)(end - name));
        size_t size = (size_t)((next ? next : end) - name);
        const uint8_t *in = memchr(many.data, '\t', many.size), *many_end = many.data + many.size;
        bool found = false;
        while (in && !found) {
            const uint8_t *other = in + 1,
                          *in_next = memchr(other, '\t', (size_t)(many_end - other));
            size_t other_size = (size_t)((in_next ? in_next : many_end) - other);
            found = other_size == size && memcmp(other, name, size) == 0;
            in = in_next;
        }
        if (!found) return false;
        at = next;
    }
    return true;
}

static rt_err new_check(const struct bookie_cookies *cookies, struct rt_why *why) {
    for (unsigned i = 0; i < cookies->count; i++) {
        if (!cookies->dirs[i].is_empty)
            return rt_why_set(
                why, RT_EINVAL,
                "%s: has files but no cookie (current/VERSION), and the metadata has no cookie for "
                "this bookie either: a new bookie needs empty directories",
                cookies->dirs[i].path);
    }
    return RT_OK;
}

static bool is_added(const char *path, const struct proto_cookie *own,
                     const struct proto_cookie *remote) {
    struct rt_buf list = {0};
    rt_buf_print(&list, "1\t%s", path);
    bool added = is_part_of(rt_buf_bytes(&list), own->ledger_dirs) &&
                 !is_part_of(rt_buf_bytes(&list), remote->ledger_dirs);
    rt_buf_fini(&list);
    return added;
}

// An empty directory without a cookie can be a new one, or on a disk that was replaced. The shards
// give up what the old disk had, so a disk that is not mounted must not pass for a new one.
static rt_err dir_judge(const struct bookie_cookie_dir *dir, const struct proto_cookie *own,
                        const struct proto_cookie *remote, unsigned allowed,
                        struct bookie_cookie_verdict *verdict, struct rt_why *why) {
    if (dir->has_cookie) return compare(&dir->cookie, own, allowed, dir->path, why);
    bool is_new = is_added(dir->path, own, remote);
    bool may_be_empty = (allowed & (unsigned)BOOKIE_COOKIES_MAY_BE_LOST) ||
                        (is_new && (allowed & (unsigned)BOOKIE_COOKIES_MAY_GROW));
    verdict->stamps_dirs = true;
    if (may_be_empty && dir->is_empty) return RT_OK;
    return rt_why_set(
        why, RT_EINVAL,
        "%s: its cookie (current/VERSION) is missing, while other directories or the "
        "metadata have one: is the disk mounted? A bookie whose disks were replaced starts "
        "with dataIntegrityStampMissingCookies, or is given up with 'geminga bookie cookie "
        "delete'%s",
        dir->path, dir->is_empty && is_new ? "; a new directory needs allowStorageExpansion" : "");
}

// The cookie is written to the directories before the metadata service. If the first start was
// interrupted between the two, the directories contain only this bookie's cookie.
static bool is_half_stamped(const struct bookie_cookies *cookies) {
    struct rt_why why = {{0}};
    for (unsigned i = 0; i < cookies->count; i++) {
        const struct bookie_cookie_dir *dir = &cookies->dirs[i];
        if (!dir->is_empty) return false;
        if (dir->has_cookie &&
            compare(&dir->cookie, &cookies->own, MAY_LACK_INSTANCE, dir->path, &why))
            return false;
    }
    return true;
}

bool bookie_cookies_are_new(const struct bookie_cookies *cookies) {
    for (unsigned i = 0; i < cookies->count; i++) {
        const struct bookie_cookie_dir *dir = &cookies->dirs[i];
        if (!dir->is_empty || (dir->has_cookie && dir->cookie.has_instance)) return false;
    }
    return true;
}

static bool lacks_instance(const struct bookie_cookies *cookies) {
    bool lacks = false;
    for (unsigned i = 0; i < cookies->count; i++)
        lacks |= cookies->dirs[i].has_cookie && !cookies->dirs[i].cookie.has_instance;
    return lacks && cookies->own.has_instance;
}

static rt_err remote_is_missing(const struct bookie_cookies *cookies, struct rt_why *why) {
    struct rt_bytes own = cookies->own.bookie;
    for (unsigned i = 0; i < cookies->count; i++) {
        const struct bookie_cookie_dir *dir = &cookies->dirs[i];
        if (dir->has_cookie && !rt_bytes_equal(dir->cookie.bookie, own))
            return bookie_differs(why, dir->path, dir->cookie.bookie, own);
    }
    return rt_why_set(
        why, RT_EINVAL,
        "%s: has a cookie, but the metadata has none for bookie '%.*s'. Is this the right cluster? "
        "If so, 'geminga bookie cookie create' creates the cookie again",
        cookies->dirs[0].path, (int)own.size, (const char *)own.data);
}

// Other paths are accepted only if each directory shows by its cookie that it is this bookie's.
static bool are_respelled(const struct bookie_cookies *cookies, const struct proto_cookie *remote) {
    for (unsigned i = 0; i < cookies->count; i++) {
        if (!cookies->dirs[i].has_cookie) return false;
    }
    return bookie_cookie_paths_match(remote, &cookies->own);
}

static bool have_own_paths(const struct bookie_cookies *cookies,
                           const struct proto_cookie *remote) {
    bool have = bookie_cookie_paths_equal(remote, &cookies->own);
    for (unsigned i = 0; i < cookies->count; i++)
        have &= bookie_cookie_paths_equal(&cookies->dirs[i].cookie, &cookies->own);
    return have;
}

static rt_err known_judge(struct bookie_cookies *cookies, const struct proto_cookie *remote,
                          unsigned allowed, struct bookie_cookie_verdict *verdict,
                          struct rt_why *why) {
    const struct proto_cookie *own = &cookies->own;
    if (!remote) return remote_is_missing(cookies, why);
    // The cluster got its instance id after this bookie had joined. The metadata service has the
    // bookie's cookie, so this is its cluster. The directories are written first, so their cookies
    // may already contain the instance id.
    bool adopts = !remote->has_instance && own->has_instance;
    if (adopts) allowed |= (unsigned)MAY_LACK_INSTANCE;
    bool respells = !(allowed & (unsigned)BOOKIE_COOKIES_MAY_MOVE) &&
                    are_respelled(cookies, remote) && !have_own_paths(cookies, remote);
    if (respells) allowed |= (unsigned)MAY_RESPELL;
    rt_err err = compare(remote, own, allowed, "the cookie in the metadata", why);
    for (unsigned i = 0; i < cookies->count && !err; i++)
        err = dir_judge(&cookies->dirs[i], own, remote, allowed, verdict, why);
    if (!err && (adopts || respells))
        verdict->stamps_dirs = verdict->stamps_remote = verdict->rewrites_all = true;
    if (err || respells || (allowed & (unsigned)BOOKIE_COOKIES_MAY_MOVE) ||
        rt_bytes_equal(remote->ledger_dirs, own->ledger_dirs))
        return err;
    if (!is_part_of(remote->ledger_dirs, own->ledger_dirs))
        return dirs_differ(why, "the cookie in the metadata", "ledgerDirectories",
                           remote->ledger_dirs, own->ledger_dirs);
    verdict->stamps_dirs = verdict->stamps_remote = verdict->rewrites_all = true;
    return RT_OK;
}

rt_err bookie_cookies_judge(struct bookie_cookies *cookies, const struct proto_cookie *remote,
                            struct rt_bytes instance, unsigned allowed,
                            struct bookie_cookie_verdict *verdict, struct rt_why *why) {
    bool any = false;
    *verdict = (struct bookie_cookie_verdict){0};
    cookies->own.instance = rt_arena_copy(&cookies->arena, instance);
    cookies->own.has_instance = instance.size > 0;
    for (unsigned i = 0; i < cookies->count; i++) any |= cookies->dirs[i].has_cookie;
    if (!remote && any && is_half_stamped(cookies)) any = false;
    cookies->were_known = remote != NULL;
    if (any || remote) return known_judge(cookies, remote, allowed, verdict, why);
    verdict->stamps_dirs = verdict->stamps_remote = true;
    verdict->rewrites_all = lacks_instance(cookies);
    return new_check(cookies, why);
}

// WRITING COOKIES

static rt_err dir_store_now(struct rt_machine *machine, struct bookie_cookies *cookies,
                            struct bookie_cookie_dir *dir, const struct proto_cookie *cookie,
                            struct rt_why *why) {
    struct rt_buf text = {0};
    bookie_shard_rule_encode(&cookies->rule, &text);
    proto_cookie_encode(cookie, &text);
    rt_err err = bookie_file_replace_now(machine, dir->path, "VERSION", "VERSION.new",
                                         rt_buf_bytes(&text), why);
    if (!err) dir->text = rt_arena_copy(&cookies->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    if (err) return err;
    // The cookies are compared again if the reply of the metadata service is lost.
    dir->has_cookie = true;
    dir->cookie = *cookie;
    dir->shard_count = bookie_shard_count(&cookies->rule);
    return RT_OK;
}

// A process that was killed may have renamed a file without syncing its directory.
rt_err bookie_cookies_store_rule_now(struct rt_machine *machine, struct bookie_cookies *cookies,
                                     struct rt_why *why) {
    unsigned count = bookie_shard_count(&cookies->rule);
    rt_err err = RT_OK;
    for (unsigned i = 0; i < cookies->count && !err; i++) {
        struct bookie_cookie_dir *dir = &cookies->dirs[i];
        assert(dir->has_cookie);
        if (dir->shard_count != count || dir->is_damaged)
            err = dir_store_now(machine, cookies, dir, &dir->cookie, why);
        if (!err && count > 1) err = names_sync_now(machine, dir->path, why);
        if (!err && !rt_bytes_equal(dir->text, dir->copy)) copy_store_now(machine, dir);
    }
    return err;
}

rt_err bookie_cookies_stamp_now(struct rt_machine *machine, struct bookie_cookies *cookies,
                                const struct bookie_cookie_verdict *verdict, struct rt_why *why) {
    rt_err err = RT_OK;
    for (unsigned i = 0; i < cookies->count && !err; i++) {
        if (cookies->dirs[i].has_cookie && !verdict->rewrites_all) continue;
        err = dir_store_now(machine, cookies, &cookies->dirs[i], &cookies->own, why);
    }
    for (unsigned i = 0; i < cookies->count && !err; i++)
        err = names_sync_now(machine, cookies->dirs[i].path, why);
    return err;
}
