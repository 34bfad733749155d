// Chooses the topics in the backup and their new names, creates missing namespaces, and reports.
#include "cli/backup/topics_from_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/backup/renumber.h"
#include "broker/records/partitions.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/topic.h"
#include "cli/backup/topic_copy.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "cli/users/users.h"
#include "runtime/terminal.h"
#include "runtime/text/time_text.h"

struct restoring {
    struct admin_session *session;
    const struct backup_topics_options *options;
    struct opened_backup backup;
    struct rt_arena arena;
    json_t *targets;   // the full names of the topics, by those in the backup
    json_t *policies;  // of topics, by the namespaces that were read, and by their full names
    unsigned counts[TOPIC_COPY_FAILED + 1];
};

static void line_print(const char *text) {
    rt_terminal_print_inline(stdout, rt_bytes_of(text));
    putchar('\n');
    fflush(stdout);
}

static const char *size_text(struct restoring *self, uint64_t bytes) {
    struct rt_buf size = {0};
    status_size_print((double)bytes, &size);
    const char *text = rt_arena_text(&self->arena, rt_buf_bytes(&size));
    rt_buf_fini(&size);
    return text;
}

// NAMES

static bool is_namespace(const char *word) {
    const char *slash = strchr(word, '/');
    return slash && slash == strrchr(word, '/');
}

static bool name_parse(struct restoring *self, const char *word, struct broker_name *name) {
    struct rt_buf full = {0};
    broker_name_complete(rt_bytes_of(word), &full);
    const char *kept = rt_arena_text(&self->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    return !broker_name_parse(rt_bytes_of(kept), name);
}

static const char *namespace_of(struct restoring *self, const char *full) {
    struct broker_name name;
    return name_parse(self, full, &name) ? rt_arena_text(&self->arena, broker_name_namespace(&name))
                                         : "";
}

static bool topic_add(struct restoring *self, const char *word) {
    struct broker_name name, target;
    if (!name_parse(self, word, &name) || name.partition >= 0 || !name.is_persistent ||
        !(opened_backup_node(&self->backup, backup_topic_path(&name, &self->arena)) ||
          opened_backup_node(&self->backup, backup_partitioned_path(&name, &self->arena))))
        return false;
    const bool is_renamed = *self->options->as && name_parse(self, self->options->as, &target);
    json_object_set_new(self->targets, rt_arena_text(&self->arena, name.full),
                        rt_json_text(is_renamed ? target.full : name.full));
    return true;
}

// Adds the topics of a namespace that have their records below `root`.
static void namespace_topics_add(struct restoring *self, const char *root, const char *space) {
    const char *folder = rt_arena_print(&self->arena, "%s/%s/persistent/", root, space);
    const char *new_space = *self->options->as ? self->options->as : space;
    size_t count;
    for (const struct opened_node *node = opened_backup_nodes(&self->backup, folder, &count);
         count--; node++) {
        const char *child = node->path + strlen(folder);
        struct rt_buf full = {0};
        struct broker_name name;
        rt_buf_print(&full, "persistent://%s/", space);
        if (!strchr(child, '/') && !broker_name_decode(rt_bytes_of(child), &full) &&
            !broker_name_parse(rt_buf_bytes(&full), &name) && !broker_topic_is_internal(&name) &&
            (name.partition < 0 ||
             !opened_backup_node(&self->backup, backup_partitioned_path(&name, &self->arena))))
            json_object_set_new(self->targets, rt_arena_text(&self->arena, name.full),
                                json_sprintf("persistent://%s/%.*s", new_space,
                                             (int)name.local.size, (const char *)name.local.data));
        rt_buf_fini(&full);
    }
}

static const struct opened_node *namespace_node(struct restoring *self, const char *space) {
    return opened_backup_node(&self->backup,
                              rt_arena_print(&self->arena, "/admin/policies/%s", space));
}

static bool topic_or_namespace_add(struct restoring *self, const char *word) {
    if (!is_namespace(word)) return topic_add(self, word);
    namespace_topics_add(self, "/admin/partitioned-topics", word);
    namespace_topics_add(self, BROKER_TOPICS_ROOT, word);
    return namespace_node(self, word) != NULL;
}

// NAMESPACES

// A new namespace gets the policies of the former one, without its rights and its other clusters.
static bool namespace_create(struct restoring *self, const char *source, const char *path) {
    static const char *const dropped[] = {"auth_policies", "replication_clusters",
                                          "allowed_clusters", "bundles", "deleted"};
    const struct opened_node *node = namespace_node(self, source);
    json_t *policies = NULL, *value;
    const char *key;
    void *next;
    if (!node || rt_json_parse(node->data, &policies, NULL)) policies = json_object();
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++)
        json_object_del(policies, dropped[i]);
    json_object_foreach_safe(policies, next, key, value) {
        if (strncmp(key, "geminga_", strlen("geminga_")) == 0) json_object_del(policies, key);
    }
    json_t *answer = users_send(self->session, "PUT", path, policies);
    json_decref(answer);
    return answer != NULL;
}

// Returns false after printing an error.
static bool namespace_ensure(struct restoring *self, struct topic_copy *copy) {
    const char *space = namespace_of(self, copy->target);
    const char *path = rt_arena_print(&self->arena, "namespaces/%s", space);
    if (!admin_ask(self->session, "GET", path, RT_BYTES(NULL, 0))) return false;
    if (self->session->status != 404) return true;  // a claim repeats any other refusal
    copy->lacks_namespace = copy->is_dry_run;
    if (copy->is_dry_run) return true;
    if (!namespace_create(self, namespace_of(self, copy->source), path)) return false;
    line_print(rt_arena_print(&self->arena,
                              "%s: created with its policies, without its permissions", space));
    return true;
}

// TOPICS

static rt_err policies_find(struct restoring *self, struct topic_copy *copy) {
    const char *space = namespace_of(self, copy->source);
    if (!json_object_get(self->policies, space)) {
        json_t *policies = json_object();
        rt_err err = opened_backup_policies(&self->backup, space, policies);
        copy->why = self->backup.why;
        if (!err) json_object_set(self->policies, space, policies);
        json_decref(policies);
        if (err) return err;
    }
    copy->policies = json_object_get(json_object_get(self->policies, space), copy->source);
    return RT_OK;
}

static void result_print(struct restoring *self, const struct topic_copy *copy,
                         enum topic_copy_result result) {
    struct rt_arena *arena = &self->arena;
    if (result == TOPIC_COPY_PRESENT)
        return line_print(rt_arena_print(arena, "%s: was restored before", copy->target));
    if (result == TOPIC_COPY_FAILED)
        line_print(rt_arena_print(arena, "%s: NOT restored: %s", copy->target, copy->why.text));
    else
        line_print(rt_arena_print(arena, "%s: %s, entries: %" PRIu64 ", size: %s", copy->target,
                                  copy->is_dry_run ? "to be restored" : "restored", copy->entries,
                                  size_text(self, copy->bytes)));
    if (copy->is_unfinished)
        puts("  It serves no client until you repeat the command, or delete it with --force.");
    if (copy->lacks_commits)
        puts(
            "  Its groups go on at their offsets, but may be listed only after their next commit.");
    if (copy->is_queue && result == TOPIC_COPY_RESTORED)
        puts("  Declare its AMQP queue and bindings again. The queue then has these messages.");
}

static void topic_restore(struct restoring *self, const char *source, const char *target) {
    struct topic_copy copy = {.session = self->session,
                              .backup = &self->backup,
                              .source = source,
                              .target = target,
                              .is_dry_run = self->options->is_dry_run,
                              .why = {"its namespace is not available"}};
    enum topic_copy_result result = TOPIC_COPY_FAILED;
    if (namespace_ensure(self, &copy) && !policies_find(self, &copy))
        result = topic_copy_run(&copy);
    result_print(self, &copy, result);
    self->counts[result]++;
}

static int topics_restore(struct restoring *self) {
    const struct backup_restore *restore = &self->backup.restore;
    char time[RT_TIME_TEXT_SIZE];
    const char *source;
    json_t *target;
    rt_time_print(restore->manifest.id, time);
    for (const char *const *word = self->options->names; *word; word++) {
        if (topic_or_namespace_add(self, *word)) continue;
        pulsar_complain(self->session->command,
                        "the backup of %s has no topic or namespace %s, so nothing was restored. "
                        "--at chooses an earlier backup; `geminga backup list` shows them",
                        time, *word);
        return CLI_FAILED;
    }
    if (restore->unheld.text[0])
        pulsar_complain(self->session->command, "warning: the backup may be pruned meanwhile: %s",
                        restore->unheld.text);
    line_print(rt_arena_print(&self->arena, "Reading the backup of %s.", time));
    json_object_foreach(self->targets, source, target)
        topic_restore(self, source, json_string_value(target));
    printf("Topics: %u %s, %u restored before, %u not restored. Read %s of packs.\n",
           self->counts[TOPIC_COPY_RESTORED],
           self->options->is_dry_run ? "to be restored" : "restored",
           self->counts[TOPIC_COPY_PRESENT], self->counts[TOPIC_COPY_FAILED],
           size_text(self, self->backup.read_bytes));
    return self->counts[TOPIC_COPY_FAILED] ? CLI_FAILED : CLI_OK;
}

// ARGUMENTS

static const char *usage_fault_of(struct restoring *self) {
    const struct backup_topics_options *options = self->options;
    uint64_t *at_ms = &self->backup.restore.at_ms;
    struct broker_name name;
    if (!*options->from || !*options->key_file) return "a backup needs --from and --key-file";
    if (!options->names[0]) return "name the topics or namespaces to read from the backup";
    if (*options->at && (rt_time_parse(rt_bytes_of(options->at), at_ms) || !*at_ms))
        return "--at is a time such as 2026-12-18T17:00:00Z";
    if (!*options->as) return NULL;
    if (options->names[1] || is_namespace(options->as) != is_namespace(options->names[0]))
        return "--as renames one topic to a topic, or one namespace to a namespace";
    const char *topic =
        is_namespace(options->as) ? rt_arena_print(&self->arena, "%s/t", options->as) : options->as;
    return name_parse(self, topic, &name) ? NULL : "--as is not a valid name";
}

int restore_topics_from_backup(struct admin_session *session,
                               const struct backup_topics_options *options) {
    struct restoring self = {.session = session,
                             .options = options,
                             .targets = json_object(),
                             .policies = json_object()};
    struct backup_restore *restore = &self.backup.restore;
    const char *objection = usage_fault_of(&self);
    int status = objection ? CLI_USAGE : CLI_FAILED;
    restore->from = options->from;
    restore->instance = *options->instance ? options->instance : NULL;
    if (objection)
        pulsar_complain(session->command, "%s", objection);
    else if (backup_key_read_now(session->machine, options->key_file, &restore->key,
                                 &self.backup.why) ||
             opened_backup_open(&self.backup, session->machine))
        pulsar_complain(session->command, "%s", self.backup.why.text);
    else
        status = topics_restore(&self);
    opened_backup_close(&self.backup);
    json_decref(self.targets);
    json_decref(self.policies);
    rt_arena_fini(&self.arena);
    return status;
}
