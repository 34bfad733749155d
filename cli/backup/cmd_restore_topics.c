// `geminga restore topics`: makes topics of the offloaded ledgers that a lost cluster has left. A
// broker reads the store and writes the records; this command groups the objects and decides.
#include <stdio.h>
#include <string.h>

#include "broker/records/partitions.h"
#include "cli/backup/deleted_topics.h"
#include "cli/backup/restore_online.h"
#include "cli/backup/topics_from_backup.h"
#include "cli/backup/topics_plan.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"
#include "runtime/json/json.h"
#include "runtime/json/members.h"
#include "runtime/terminal.h"

static const char command_name[] = "restore topics";

enum { INSPECTIONS_AT_ONCE = 8 };
enum { PART_LEDGERS = 1024 };  // in one request, for each of which the broker takes a new id

struct topics_config {
    struct admin_access access;
    char *from, *instance;
    char *key_file, *at, *as;
    bool is_dry_run;
    char *id;
    bool is_deleted, purges;
};

static const struct rt_option options[] = {
    {.name = "from",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, from),
     .fallback = "",
     .help = "The store, as the brokers reach it: s3://BUCKET?endpoint=URL, gs://BUCKET, "
             "azure://CONTAINER, oss://BUCKET or a folder. Default: that of broker.conf."},
    {.name = "instance",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, instance),
     .fallback = "",
     .help = "The installation whose objects are restored, if the store has those of several."},
    {.name = "keyFile",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, key_file),
     .fallback = "",
     .help = "File with the key of the backups. With it, --from names the place of backups."},
    {.name = "at",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, at),
     .fallback = "",
     .help =
         "Take the newest backup that is no later than this time, such as 2026-12-18T17:00:00Z."},
    {.name = "as",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, as),
     .fallback = "",
     .help = "Another name for one topic, or for one namespace."},
    {.name = "dryRun",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct topics_config, is_dry_run),
     .fallback = "false",
     .help = "Print what would be restored and what is missing, and change nothing."},
    {.name = "deleted",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct topics_config, is_deleted),
     .fallback = "false",
     .help = "Bring back deleted topics or queues that are still kept. Without names: list them."},
    {.name = "id",
     .type = RT_OPTION_TEXT,
     .offset = offsetof(struct topics_config, id),
     .fallback = "",
     .help = "With --deleted: which one, if a name was deleted several times."},
    {.name = "purge",
     .type = RT_OPTION_BOOL,
     .offset = offsetof(struct topics_config, purges),
     .fallback = "false",
     .help = "With --deleted: destroy the named topics now instead."},
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = {
    .name = "restore", .options = options, .count = sizeof(options) / sizeof(options[0])};

struct restoring {
    struct topics_config config;
    struct admin_session session;
    const char **words;  // namespaces and topics; NULL follows
    size_t word_count;
    struct rt_arena arena;
    const char *from;  // encoded
    // The objects found, nested by installation, topic, partition ("-1": none) and data object's
    // key.
    json_t *installations;
    const char *instance;
    unsigned restored, present, failed;
};

static void line_print(const char *before, const char *text) {
    fputs(before, stdout);
    rt_terminal_print_inline(stdout, rt_bytes_of(text));
    putchar('\n');
}

// LISTING

static bool name_parse(struct rt_arena *arena, const char *managed, struct broker_name *name) {
    struct rt_buf full = {0};
    rt_err err = broker_name_from_managed_ledger(rt_bytes_of(managed), &full);
    struct rt_bytes kept = rt_arena_copy(arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    return !err && !broker_name_parse(kept, name);
}

static bool is_topic_requested(const struct restoring *self, const struct broker_name *name,
                               const char *whole) {
    for (size_t i = 0; i < self->word_count; i++) {
        struct rt_buf full = {0};
        broker_name_complete(rt_bytes_of(self->words[i]), &full);
        bool is_named = rt_bytes_equal(rt_buf_bytes(&full), rt_bytes_of(whole)) ||
                        rt_bytes_equal(rt_bytes_of(self->words[i]), broker_name_namespace(name));
        rt_buf_fini(&full);
        if (is_named) return true;
    }
    return !self->word_count;
}

// Adds an object to `installations`. Objects of Pulsar and of early releases name no instance, so
// their cluster's name is used.
static void object_add(struct restoring *self, json_t *object, struct rt_arena *arena) {
    const char *key = rt_json_text_of(object, "key"), *index = strstr(key, "-index");
    const char *instance = rt_json_text_of(object, "instance");
    struct broker_name name;
    if (!name_parse(arena, rt_json_text_of(object, "managedLedgerName"), &name)) {
        line_print("", rt_arena_print(arena, "%s: NOT restored, its topic is not known: %s", key,
                                      rt_json_text_of(object, "reason")));
        self->failed++;
        return;
    }
    size_t suffix = name.local.size - broker_name_base_local(&name).size;
    const char *whole = rt_arena_text(arena, RT_BYTES(name.full.data, name.full.size - suffix));
    if (!is_topic_requested(self, &name, whole)) return;
    if (!*instance)
        instance = rt_arena_print(arena, "cluster-%s", rt_json_text_of(object, "cluster"));
    json_t *topic =
        rt_json_object_ensure(rt_json_object_ensure(self->installations, instance), whole);
    json_t *log = rt_json_object_ensure(topic, rt_arena_print(arena, "%d", name.partition));
    json_object_set(log, index ? rt_arena_text(arena, RT_BYTES(key, (size_t)(index - key))) : key,
                    object);
}

static bool objects_list(struct restoring *self) {
    const char *after = "";
    while (after) {
        struct rt_arena arena = {0};
        json_t *page =
            admin_get(&self->session,
                      rt_arena_print(&arena, "restore/objects?from=%s%s", self->from, after), true);
        const json_t *objects = json_object_get(page, "objects");
        for (size_t i = 0; i < json_array_size(objects); i++)
            object_add(self, json_array_get(objects, i), &arena);
        const char *next = users_encode(&arena, rt_json_text_of(page, "next"));
        after = *next ? rt_arena_print(&self->arena, "&after=%s", next) : NULL;
        rt_arena_fini(&arena);
        if (!page) return false;
        json_decref(page);
    }
    return true;
}

// Returns the topics of the installation to restore, or NULL after printing an error.
static json_t *installation_choose(struct restoring *self) {
    json_t *all = self->installations, *topics;
    const char *instance;
    self->instance = self->config.instance;
    if (!*self->instance && json_object_size(all) == 1)
        self->instance = json_object_iter_key(json_object_iter(all));
    if (json_object_get(all, self->instance)) return json_object_get(all, self->instance);
    if (!json_object_size(all)) {
        pulsar_complain(command_name,
                        "the store has no offloaded ledger%s; a backup needs --key-file",
                        self->word_count ? " of these topics" : "");
        return NULL;
    }
    pulsar_complain(command_name, "choose one of these installations with --instance");
    json_object_foreach(all, instance, topics) {
        fputs("  ", stderr);
        rt_terminal_print_inline(stderr, rt_bytes_of(instance));
        fprintf(stderr, ": %zu topics\n", json_object_size(topics));
    }
    return NULL;
}

// ONE TOPIC

// Adds sizes and offsets to the offload attempts. Returns false if one of them could not be read.
static bool offload_attempts_inspect(struct restoring *self, json_t *attempts,
                                     struct rt_arena *arena) {
    struct admin_request requests[INSPECTIONS_AT_ONCE];
    bool is_complete = true;
    for (size_t at = 0; at < json_array_size(attempts) && is_complete;) {
        size_t count = 0;
        for (; count < INSPECTIONS_AT_ONCE && at + count < json_array_size(attempts); count++) {
            const char *key = rt_json_text_of(json_array_get(attempts, at + count), "key");
            requests[count] = (struct admin_request){
                .path = rt_arena_print(arena, "restore/objects/%s?from=%s",
                                       users_encode(arena, key), self->from)};
        }
        admin_get_all(&self->session, requests, count, self->config.access.timeout_s * 1000);
        for (size_t i = 0; i < count; i++, at++) {
            json_t *answer = requests[i].answer;
            if (!answer && is_complete) answer = admin_get(&self->session, requests[i].path, true);
            is_complete &= json_object_update(json_array_get(attempts, at), answer) == 0;
            json_decref(answer);
        }
    }
    return is_complete;
}

// Returns {"ledgers", "gaps"} for one partition, or NULL after printing an error.
static json_t *partition_plan_build(struct restoring *self, json_t *log, struct rt_arena *arena) {
    json_t *attempts = json_array(), *attempt, *plan = NULL;
    const char *key;
    json_object_foreach(log, key, attempt) json_array_append(attempts, attempt);
    if (offload_attempts_inspect(self, attempts, arena)) {
        json_t *gaps = json_array();
        plan =
            json_pack("{s:o, s:o}", "ledgers", restore_topics_plan(attempts, gaps), "gaps", gaps);
    }
    json_decref(attempts);
    return plan;
}

static bool plan_has_offsets(const json_t *plan) {
    const json_t *ledgers = json_object_get(plan, "ledgers");
    for (size_t i = 0; i < json_array_size(ledgers); i++) {
        if (json_object_get(json_array_get(ledgers, i), "endOffset")) return true;
    }
    return false;
}

static void partition_result_print(const struct restoring *self, const char *full,
                                   const json_t *plan, const char *state, struct rt_arena *arena) {
    const json_t *ledgers = json_object_get(plan, "ledgers"), *gaps = json_object_get(plan, "gaps");
    json_int_t entries = 0;
    for (size_t i = 0; i < json_array_size(ledgers); i++)
        entries += json_integer_value(json_object_get(json_array_get(ledgers, i), "entries"));
    if (strcmp(state, "restored") == 0)
        line_print("", rt_arena_print(arena, "%s: %s, ledgers: %zu, entries: %" JSON_INTEGER_FORMAT,
                                      full, self->config.is_dry_run ? "to be restored" : state,
                                      json_array_size(ledgers), entries));
    else if (strcmp(state, "present") == 0)
        return line_print("", rt_arena_print(arena, "%s: was restored before", full));
    else
        return line_print(
            "", rt_arena_print(arena, "%s: NOT restored%s", full,
                               *state ? ": a topic of this name exists, and is left alone" : ""));
    for (size_t i = 0; i < json_array_size(gaps); i++)
        line_print("  missing: ", json_string_value(json_array_get(gaps, i)));
}

// Sends the ledgers in batches. Returns the last answer, or NULL after printing an error.
static json_t *ledger_batches_send(struct restoring *self, const char *path, json_t *request,
                                   const json_t *ledgers) {
    json_t *answer = NULL, *end_offset = NULL;
    size_t at = 0, count = json_array_size(ledgers);
    do {
        json_t *body = json_copy(request), *part = json_array();
        if (answer) json_object_set(body, "earlier", json_object_get(answer, "earlier"));
        if (end_offset) json_object_set(body, "endOffset", end_offset);
        for (; at < count && json_array_size(part) < PART_LEDGERS; at++) {
            json_t *ledger = json_array_get(ledgers, at);
            json_t *end = json_object_get(ledger, "endOffset");
            if (end) end_offset = end;
            json_array_append(part, ledger);
        }
        json_object_set_new(body, "ledgers", part);
        json_object_set_new(body, "isPartial", json_boolean(at < count));
        json_decref(answer);
        answer = users_send(&self->session, "PUT", path, body);
    } while (at < count && strcmp(rt_json_text_of(answer, "state"), "partial") == 0);
    return answer;
}

// `request` has the members that all partitions share. Returns false if it was not restored.
static bool partition_restore(struct restoring *self, const char *full, json_t *plan,
                              json_t *request, struct rt_arena *arena) {
    struct broker_name name;
    json_t *answer = NULL;
    if (!broker_name_parse(rt_bytes_of(full), &name)) {
        const struct rt_bytes space = broker_name_namespace(&name);
        const char *path = rt_arena_print(
            arena, "persistent/%.*s/%s/restoredLedgers?from=%s&dryRun=%s", (int)space.size,
            (const char *)space.data, users_encode(arena, rt_arena_text(arena, name.local)),
            self->from, self->config.is_dry_run ? "true" : "false");
        answer = ledger_batches_send(self, path, request, json_object_get(plan, "ledgers"));
    }
    const char *state = rt_json_text_of(answer, "state");
    bool is_new = strcmp(state, "restored") == 0, is_present = strcmp(state, "present") == 0;
    partition_result_print(self, full, plan, state, arena);
    self->restored += is_new;
    self->present += is_present;
    self->failed += !is_new && !is_present;
    json_decref(answer);
    return is_new || is_present;
}

static int partitions_count(json_t *topic) {
    const char *key;
    json_t *log;
    long count = 0;
    json_object_foreach(topic, key, log) {
        long partition = strtol(key, NULL, 10);
        if (partition >= count)
            count = partition < BROKER_PARTITIONS_MAX ? partition + 1 : BROKER_PARTITIONS_MAX + 1;
    }
    return (int)count;
}

// Reads all partitions before creating any, so a failing object store leaves no partial topic.
static void topic_restore(struct restoring *self, const char *whole, json_t *topic) {
    struct rt_arena arena = {0};
    int count = partitions_count(topic), first = count ? 0 : -1;
    json_t *plans = json_array();
    bool goes_on = true, has_offsets = false;
    for (int partition = first; partition < count && goes_on; partition++) {
        json_t *log = json_object_get(topic, rt_arena_print(&arena, "%d", partition));
        json_t *plan = partition_plan_build(self, log, &arena);
        has_offsets |= plan_has_offsets(plan);
        goes_on = json_array_append_new(plans, plan) == 0;
    }
    if (!goes_on) line_print("", rt_arena_print(&arena, "%s: NOT restored", whole));
    self->failed += !goes_on;
    json_t *request = json_pack("{s:s, s:i, s:b}", "instance", self->instance, "partitions", count,
                                "hasOffsets", has_offsets);
    unsigned restored = self->restored;
    for (int partition = first; partition < count && goes_on; partition++) {
        const char *full =
            count ? rt_arena_print(&arena, "%s-partition-%d", whole, partition) : whole;
        goes_on = partition_restore(self, full, json_array_get(plans, (size_t)(partition - first)),
                                    request, &arena) ||
                  partition > 0;
    }
    if (count && self->restored > restored) {
        printf("  missing: partitions from %d on, if there were any\n", count);
        if (json_object_get(topic, "-1"))
            puts("  missing: the ledgers of a topic of this name without partitions are left out");
    }
    json_decref(request);
    json_decref(plans);
    rt_arena_fini(&arena);
}

// THE COMMAND

static int deleted_topics_restore(struct restoring *self) {
    const struct topics_config *config = &self->config;
    const struct deleted_request request = {self->words, self->word_count, config->as,
                                            config->id,  config->purges,   config->is_dry_run};
    if (config->is_deleted && !*config->from && !*config->instance && !*config->key_file &&
        !*config->at)
        return deleted_topics_run(&self->session, &request);
    pulsar_complain(command_name, config->is_deleted ? "--deleted reads no store or backup"
                                                     : "--id and --purge need --deleted");
    return CLI_USAGE;
}

static int topics_restore(struct restoring *self) {
    const char *whole;
    json_t *topic;
    const struct topics_config *config = &self->config;
    if (config->is_deleted || config->purges || *config->id) return deleted_topics_restore(self);
    if (*config->key_file || *config->at || *config->as)
        return restore_topics_from_backup(
            &self->session, &(struct backup_topics_options){
                                config->from, config->key_file, config->instance, config->at,
                                config->as, self->words, config->is_dry_run});
    self->from = users_encode(&self->arena, self->config.from);
    json_t *topics = objects_list(self) ? installation_choose(self) : NULL;
    if (!topics) return CLI_FAILED;
    json_object_foreach(topics, whole, topic) topic_restore(self, whole, topic);
    printf("Topics and partitions: %u %s, %u restored before, %u not restored.\n", self->restored,
           self->config.is_dry_run ? "to be restored" : "restored", self->present, self->failed);
    if (self->restored && !self->config.is_dry_run)
        puts(
            "They keep all messages: by retention.ms=-1 if they have offsets, otherwise by the "
            "subscription `restored`.\nTheir objects are not deleted before: geminga restore "
            "adopt --force\nThey may hold dead letters of any topic, so a role with a Deny of Read "
            "in their tenant needs an ACL that allows Read on each by name.");
    return self->failed ? CLI_FAILED : CLI_OK;
}

static int run_topics(const struct cli_call *call) {
    struct restoring self = {.installations = json_object()};
    self.words = rt_arena_zero(&self.arena, (size_t)call->argc + 1, sizeof(*self.words));
    int status = pulsar_config_load(call, command_name, &self.config, self.words, &self.word_count);
    bool is_loaded = status == CLI_OK;
    if (!status) status = admin_session_open(&self.session, command_name, &self.config.access);
    if (!status) {
        status = topics_restore(&self);
        admin_session_close(&self.session);
    }
    if (is_loaded) rt_config_fini(&table, &self.config);
    json_decref(self.installations);
    rt_arena_fini(&self.arena);
    return status;
}

const struct cli_command restore_command_topics = {
    .name = "topics",
    .summary = "Bring topics back after a deletion, from a backup, or from offloaded objects.",
    .usage = "[TENANT/NAMESPACE | TOPIC ...] [FLAGS]",
    .about =
        "With --deleted, the cluster brings back topics that it still keeps. "
        "With --key-file, topics are copied from a backup, with offsets, settings, schemas and "
        "positions. Otherwise they are made of the offloaded ledgers that a lost cluster has left, "
        "in namespaces that exist. No topic is overwritten, so the command can be repeated.\n"
        "Examples:\n"
        "  geminga restore topics --deleted orders\n"
        "  geminga restore topics orders --from /mnt/backups --key-file backup.key\n"
        "  geminga restore topics --from s3://offload --dry-run",
    .options = &table,
    .run = run_topics,
};
