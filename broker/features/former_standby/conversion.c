// The feature that converts a topic of a former standby namespace, before the topic's cursors and
// other features load.
#include <inttypes.h>

#include "broker/names/former_standby.h"
#include "broker/names/share_groups.h"
#include "broker/features/former_standby/namespaces.h"
#include "broker/features/features.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/records/partitions.h"
#include "broker/storage/backup/restored.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/topic.h"
#include "proto/decimal.h"
#include "runtime/log.h"
#include "runtime/text/suffix.h"

#define EPOCH_KEY "geminga.offsetsEpoch"
#define FRONTIER_KEY "geminga.offsets"
#define PROMOTED_KEY "geminga.promoted"
#define TAILS_KEY "geminga.unsent"

// Both lists have prefixes, and end with NULL.
static const char *const dropped_properties[] = {TAILS_KEY, PROMOTED_KEY, "geminga.halvesShared",
                                                 NULL};
static const char *const dropped_numbers[] = {"geminga.confirmed.date",
                                              "geminga.copies.",
                                              "geminga.deleted",
                                              "geminga.feedWasAlone",
                                              "geminga.group.followsSince",
                                              "geminga.group.keptOffset",
                                              "geminga.group.late",
                                              "geminga.group.since",
                                              "geminga.group.twinLate",
                                              "geminga.movedTo.",
                                              "geminga.refill",
                                              "geminga.retryTopic",
                                              "geminga.rollCall",
                                              "geminga.start.",
                                              "geminga.taken.plain.",
                                              "geminga.theirRefill",
                                              "geminga.unreviewed.",
                                              "geminga.unsentIsGuess",
                                              NULL};

static bool has_any_prefix(const char *const *prefixes, struct rt_bytes name) {
    while (*prefixes && !rt_bytes_starts_with(name, rt_bytes_of(*prefixes))) prefixes++;
    return *prefixes != NULL;
}

// THE NAMESPACES. A cluster without any has no state on its loops.

struct loop_spaces {
    struct broker_common common;
    const struct former_standby_space *spaces;
};

void former_standby_attach_to_loop(struct broker_topics *topics,
                                   const struct former_standby *ended) {
    if (!ended->spaces) return;
    struct loop_spaces *self = RT_NEW(struct loop_spaces);
    self->spaces = ended->spaces;
    broker_common_add(topics, &self->common, &broker_feature_former_standby);
}

static void on_loop_stop(struct broker_common *common) {
    rt_free(rt_container_of(common, struct loop_spaces, common));
}

// Returns NULL unless the topic's namespace has a standby record.
static const struct former_standby_space *namespace_of(const struct broker_topic *topic) {
    struct broker_common *common = broker_common_of(topic->topics, &broker_feature_former_standby);
    if (!common) return NULL;
    const struct former_standby_space *at =
        rt_container_of(common, struct loop_spaces, common)->spaces;
    while (at && !rt_bytes_equal(at->name, broker_name_namespace(&topic->name))) at = at->next;
    return at;
}

// THE PROPERTIES of the topic change in one write.

struct conversion {
    struct broker_topic *topic;
    struct rt_arena arena;
    struct proto_ml_property *changes;  // a null value removes the property
    size_t count;
    struct managed_op op;
    struct managed_cursor_open open;
    struct rt_task closed;
};

static void change_add(struct conversion *self, const char *key, const char *value) {
    self->changes[self->count++] = (struct proto_ml_property){
        rt_bytes_of(key), value ? rt_bytes_of(value) : RT_BYTES(NULL, 0)};
}

// Returns 0 unless the text is a positive number that is small enough for an offset jump.
static int64_t number_of(struct rt_bytes text) {
    int64_t number = 0;
    return proto_decimal_read(text, &number) && number > 0 && number < INT64_MAX / 4 ? number : 0;
}

// A promotion marked each topic that it found. An interrupted promotion missed some topics, which
// matters only if they have offsets.
static struct former_standby_offsets offsets_of(const struct managed_ledger *log,
                                                const struct former_standby_rule *rule) {
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    struct rt_bytes frontier = managed_ledger_property(log, FRONTIER_KEY);
    const bool has_offsets = frontier.size != 0;
    (void)proto_text_take(&frontier, ',');
    struct former_standby_offsets offsets = {
        .end = number_of(proto_text_take(&frontier, ',')),
        .floor = number_of(managed_ledger_property(log, BACKUP_OFFSET_FLOOR)),
        .epoch = number_of(managed_ledger_property(log, EPOCH_KEY)),
        .has_epoch = managed_ledger_property(log, EPOCH_KEY).size != 0,
        .has_ledger_floors = managed_ledger_property(log, BACKUP_LEDGER_FLOORS).size != 0};
    offsets.is_new =
        !offsets.end && broker_ledger_list_first(spans) == broker_ledger_list_last(spans) &&
        !managed_ledger_property(log, PROMOTED_KEY).size && !(rule->was_promoted && has_offsets);
    return offsets;
}

// Returns the first ledger in which entries without an offset stamp are numbered from the floor. In
// a topic without offsets, that covers the entries since the promotion.
static int64_t first_ledger_of(const struct managed_ledger *log) {
    struct rt_bytes note = managed_ledger_property(log, PROMOTED_KEY);  // EPOCH LEDGER:ENTRY
    if (!note.size || managed_ledger_property(log, FRONTIER_KEY).size)
        return broker_ledger_list_end(managed_ledger_spans(log)).ledger + 1;
    (void)proto_text_take(&note, ' ');
    return number_of(proto_text_take(&note, ':'));
}

// Keeps the epoch property, which tells that the offset jump is done, also to Geminga 0.4 brokers.
static void offsets_plan(struct conversion *self, const struct former_standby_rule *rule) {
    const struct managed_ledger *log = self->topic->log;
    const struct former_standby_offsets offsets = offsets_of(log, rule);
    const int64_t floor = former_standby_floor(rule, &offsets);
    if (offsets.epoch < rule->leap_epoch)
        change_add(self, EPOCH_KEY, rt_arena_print(&self->arena, "%" PRId64, rule->leap_epoch));
    else if (offsets.has_epoch && !rule->leap_epoch)
        change_add(self, EPOCH_KEY, NULL);
    if (floor == offsets.floor) return;
    if (!floor) return change_add(self, BACKUP_OFFSET_FLOOR, NULL);
    const char *earlier =
        rt_arena_text(&self->arena, managed_ledger_property(log, BACKUP_LEDGER_FLOORS));
    change_add(self, BACKUP_OFFSET_FLOOR, rt_arena_print(&self->arena, "%" PRId64, floor));
    change_add(self, BACKUP_LEDGER_FLOORS,
               rt_arena_print(&self->arena, "%s%" PRId64 ",%" PRId64 ";", earlier,
                              first_ledger_of(log), floor));
}

static bool is_unsent_messages_topic(const struct broker_topic *topic) {
    return rt_bytes_ends_with(broker_name_base_local(&topic->name), BROKER_UNSENT_SUFFIX);
}

// Offsets were equal in both clusters, except in system topics and in TOPIC-unsent.
static bool may_jump_offsets(const struct broker_topic *topic) {
    return !managed_ledger_is_shadow(topic->log) && !broker_topic_is_internal(&topic->name) &&
           !is_unsent_messages_topic(topic);
}

static void changes_plan(struct conversion *self, const struct former_standby_rule *rule) {
    enum { OF_OFFSETS_MAX = 3 };
    const struct proto_ml_info *info = managed_ledger_info(self->topic->log);
    self->changes =
        rt_arena_zero(&self->arena, info->property_count + OF_OFFSETS_MAX, sizeof(*self->changes));
    for (size_t i = 0; i < info->property_count; i++) {
        if (has_any_prefix(dropped_properties, info->properties[i].key))
            change_add(self, rt_arena_text(&self->arena, info->properties[i].key), NULL);
    }
    if (may_jump_offsets(self->topic)) offsets_plan(self, rule);
}

static void conversion_free(struct conversion *self) {
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void on_topic_converted(struct managed_op *op, rt_err err) {
    struct conversion *self = rt_container_of(op, struct conversion, op);
    struct broker_topic *topic = self->topic;
    conversion_free(self);
    if (err) broker_topic_fail(topic, err, "its state of a standby namespace was not converted");
    broker_topic_migration_continue(topic);
}

static void changes_write(struct conversion *self) {
    managed_ledger_set_properties(self->topic->log, &self->op, self->changes, self->count,
                                  on_topic_converted);
}

// UNSENT TAILS: log ranges that were not copied to TOPIC-unsent. Subscriptions and the replicator
// have skipped them, so a new subscription keeps them. It is created before the property is
// dropped.

struct tail {
    uint64_t before, last;  // ordinals
};

// Returns an empty range if the tail is copied or trimmed. A damaged tail covers the whole log.
static struct tail uncopied_range_parse(const struct broker_ledger_list *spans,
                                        const json_t *numbers) {
    enum { POSITION_NUMBERS = 4, IS_COPIED_AT = 5 };
    const struct tail all = {broker_ledger_list_first(spans), broker_ledger_list_last(spans)};
    int64_t at[POSITION_NUMBERS];
    if (json_is_true(json_array_get(numbers, IS_COPIED_AT))) return (struct tail){0};
    for (size_t i = 0; i < POSITION_NUMBERS; i++) {
        at[i] = json_integer_value(json_array_get(numbers, i));
        if (!json_is_integer(json_array_get(numbers, i)) || at[i] < -1) return all;
    }
    const uint64_t before =
        broker_ordinal_upto(spans, (struct proto_ml_position){at[0], at[1] - 1});
    return (struct tail){before > all.before ? before : all.before,
                         broker_ordinal_upto(spans, (struct proto_ml_position){at[2], at[3]})};
}

// Returns one range around all uncopied tails; `last` is 0 if there is none.
static struct tail all_uncopied_range_of(const struct managed_ledger *log) {
    const struct rt_bytes text = managed_ledger_property(log, TAILS_KEY);
    struct tail around = {0};
    json_t *record = NULL;
    if (!text.size || managed_ledger_is_shadow(log)) return around;
    RT_IGNORE(rt_json_parse(text, &record, NULL));  // counts as one damaged tail
    const json_t *tails = json_object_get(record, "tails");
    for (size_t i = 0; i < (json_is_array(tails) ? json_array_size(tails) : 1); i++) {
        const struct tail tail =
            uncopied_range_parse(managed_ledger_spans(log), json_array_get(tails, i));
        if (tail.before >= tail.last) continue;
        if (!around.last || tail.before < around.before) around.before = tail.before;
        if (tail.last > around.last) around.last = tail.last;
    }
    json_decref(record);
    return around;
}

static void on_cursor_closed(struct rt_task *task) {
    changes_write(rt_container_of(task, struct conversion, closed));
}

static void on_cursor_opened(struct managed_cursor_open *open, rt_err err) {
    struct conversion *self = rt_container_of(open, struct conversion, open);
    if (err) return on_topic_converted(&self->op, err);
    rt_task_init(&self->closed, on_cursor_closed, "broker.tail_kept");
    managed_cursor_close(open->cursor, &self->closed);
}

static void uncopied_range_retain(struct conversion *self, struct tail tail) {
    const struct broker_topic *topic = self->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct proto_ml_position first = broker_position_of(spans, tail.before + 1),
                                   last = broker_position_of(spans, tail.last);
    struct managed_cursor_options options;
    rt_log_warn(
        "broker",
        "messages that were not sent before a promotion may be missing in TOPIC-unsent; the "
        "subscription " BROKER_UNSENT_SUBSCRIPTION
        " keeps them and all later ones until you delete "
        "it topic=%s from=%" PRId64 ":%" PRId64 " to=%" PRId64 ":%" PRId64,
        topic->full, first.ledger, first.entry, last.ledger, last.entry);
    managed_cursor_options_init(&options);
    options.creates = true;
    options.start = tail.before;
    managed_cursor_open(topic->log, &self->open, BROKER_UNSENT_SUBSCRIPTION, &options,
                        on_cursor_opened);
}

// THE ROW

static bool topic_convert(struct broker_topic *topic) {
    const struct former_standby_space *space = namespace_of(topic);
    if (!space) return false;
    if (space->is_damaged) {
        broker_topic_fail(topic, RT_ECORRUPT, "the standby record of its namespace is damaged");
        return false;
    }
    struct conversion *self = RT_NEW(struct conversion);
    self->topic = topic;
    changes_plan(self, &space->rule);
    if (!self->count) {
        conversion_free(self);
        return false;
    }
    const struct tail tail = all_uncopied_range_of(topic->log);
    if (tail.last)
        uncopied_range_retain(self, tail);
    else
        changes_write(self);
    return true;
}

// Unsent messages exist nowhere else and wait for an operator, so only the topic's own policies may
// limit them.
static void on_settings_change(struct broker_topic *topic) {
    struct broker_settings *settings = &topic->settings;
    if (!namespace_of(topic) || !is_unsent_messages_topic(topic)) return;
    settings->ttl_s = settings->subscription_expiry_min = 0;
    settings->quota_bytes = settings->quota_s = -1;
    settings->deletes_idle = false;
    broker_topic_override_settings(topic, settings);
}

// Standby mode marked ordinary subscriptions to be replicated as share groups. Removes that mark if
// the other cluster has an unrelated subscription of the same name, whose backlog would otherwise
// be acknowledged.
static void share_mark_remove_if_separate(struct broker_subscription *subscription) {
    if (!subscription->is_mirror && !broker_label_is_of_leases(rt_bytes_of(subscription->name)) &&
        (replication_group_load(subscription).flags & REPLICATION_GROUP_IS_SEPARATE))
        managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, NULL);
}

// No code reads these numbers, so their removal can wait for the cursor's next write.
static void obsolete_properties_drop(struct broker_subscription *subscription) {
    size_t count = 0, kept_count = 0;
    struct rt_arena arena = {0};
    const struct proto_ml_number *all =
        managed_cursor_position_properties(subscription->cursor, &count);
    struct proto_ml_number *kept = rt_arena_zero(&arena, count + 1, sizeof(*kept));
    for (size_t i = 0; i < count; i++) {
        if (!has_any_prefix(dropped_numbers, all[i].name))
            kept[kept_count++] =
                (struct proto_ml_number){rt_arena_copy(&arena, all[i].name), all[i].value};
    }
    if (kept_count < count)
        managed_cursor_set_position_properties(subscription->cursor, kept, kept_count);
    rt_arena_fini(&arena);
}

static void cursor_convert(struct broker_subscription *subscription) {
    if (!namespace_of(subscription->topic)) return;
    share_mark_remove_if_separate(subscription);
    obsolete_properties_drop(subscription);
}

const struct broker_feature_kind broker_feature_former_standby = {
    .name = "former_standby",
    .on_loop_stop = on_loop_stop,
    .migrate_stored_data = topic_convert,
    .on_settings_change = on_settings_change,
    .on_subscription_open = cursor_convert,
};
