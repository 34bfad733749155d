// Findings about what protects messages: tiered storage, backups, other regions, the standby and
// the keeping of deleted topics; about refused producers, and brokers whose settings differ.
#include <string.h>

#include "broker/health/findings.h"

// These thresholds are high enough that the restart of a server, here or in another region, causes
// no finding.
static const double BACKUP_FAILURES = 3, HELD_UP_S = 20, BEHIND_S = 300;
static const double BACKUP_SLACK_S = 120;  // for the backup itself, and the first after a start

// TOPICS. For each condition, a broker's view has a count, and the first such topic with its
// reason.

struct sum {
    double count;
    const json_t *example;
};

// Sums `member` over all views, or member[key] if `key` is set.
static struct sum counts_sum_over_views(json_t *views, const char *member, const char *key) {
    struct sum sum = {0};
    const char *id;
    json_t *view;
    json_object_foreach(views, id, view) {
        const json_t *own = json_object_get(view, member);
        if (key) own = json_object_get(own, key);
        sum.count += health_number_of(own, "count");
        if (own && (!sum.example ||
                    health_number_of(own, "seconds") > health_number_of(sum.example, "seconds")))
            sum.example = own;
    }
    return sum;
}

static void topics_check(json_t *views, json_t *problems) {
    struct sum sum = counts_sum_over_views(views, "refusingTopics", NULL);
    if (sum.example)
        health_finding_add(problems, "producersRefused",
                           "Topics that refuse producers: %.0f, such as %s, because %s. Consume "
                           "the backlog, or raise the limit.",
                           sum.count, health_text_of(sum.example, "topic"),
                           health_text_of(sum.example, "reason"));
    sum = counts_sum_over_views(views, "failingOffloads", NULL);
    if (sum.example)
        health_finding_add(problems, "offloadFails",
                           "Topics that cannot offload to tiered storage: %.0f, such as %s: %s. "
                           "Their ledgers stay on the bookies. Repair the store or its "
                           "credentials; `geminga admin topics offload` tries again at once.",
                           sum.count, health_text_of(sum.example, "topic"),
                           health_text_of(sum.example, "reason"));
}

// REGIONS

static void region_check(json_t *views, const char *cluster, json_t *problems) {
    const struct sum held = counts_sum_over_views(views, "heldUpReplication", cluster);
    const struct sum late = counts_sum_over_views(views, "lateReplication", cluster);
    if (health_number_of(held.example, "seconds") >= HELD_UP_S)
        health_finding_add(problems, "replicationHeldUp",
                           "Topics that are not being replicated to cluster %s: %.0f, such as %s "
                           "for %.0f s: %s. Check that cluster, the link and the credentials.",
                           cluster, held.count, health_text_of(held.example, "topic"),
                           health_number_of(held.example, "seconds"),
                           health_text_of(held.example, "reason"));
    else if (health_number_of(late.example, "seconds") >= BEHIND_S)
        health_finding_add(problems, "replicationBehind",
                           "Replication to cluster %s is %.0f s behind on %s. Check the link, "
                           "replicatorDispatchRate, and the limits of that cluster.",
                           cluster, health_number_of(late.example, "seconds"),
                           health_text_of(late.example, "topic"));
}

static void regions_check(json_t *views, json_t *problems) {
    const char *name;
    json_t *clusters = json_object(), *item;
    json_object_foreach(views, name, item) {
        json_object_update(clusters, json_object_get(item, "heldUpReplication"));
        json_object_update(clusters, json_object_get(item, "lateReplication"));
    }
    json_object_foreach(clusters, name, item) region_check(views, name, problems);
    json_decref(clusters);
}

// BACKUPS. The leader takes them. A schedule that only other brokers have is reported under
// SETTINGS.

static void backups_check(const struct health_facts *facts, json_t *problems) {
    const json_t *view = json_object_get(facts->views, health_text_of(facts->leader, "brokerId"));
    const json_t *backups = json_object_get(view, "backups");
    const double interval_s = health_number_of(backups, "intervalSeconds");
    const double age_s = health_number_of(backups, "ageSeconds");
    json_t *finding = NULL;
    if (interval_s <= 0 || json_object_get(view, "copy")) return;
    if (health_number_of(backups, "failures") >= BACKUP_FAILURES)
        finding = health_finding_add(
            problems, "backupsFail",
            "The last %.0f scheduled backups have failed: %s. Repair that, then take one:",
            health_number_of(backups, "failures"), health_text_of(backups, "error"));
    else if (age_s > 3 * interval_s + BACKUP_SLACK_S &&
             health_number_of(view, "uptimeSeconds") > BACKUP_SLACK_S)
        finding = health_finding_add(problems, "backupOld",
                                     "No scheduled backup has completed for %.0f minutes. This "
                                     "command takes one, or says why it cannot:",
                                     age_s / 60);
    if (finding) json_object_set_new(finding, "command", json_string("geminga backup"));
}

// DELETED TOPICS

void health_deletion_check(const struct health_facts *facts, json_t *notes) {
    const json_t *topic = json_array_get(facts->deleted, 0);
    if (!topic) return;
    const double age_ms = (double)facts->now_ms - health_number_of(topic, "deletedMs");
    struct rt_buf age = {0};
    health_time_print(age_ms > 0 ? age_ms / 1000 : 0, &age);
    json_t *note = health_finding_add(
        notes, "topicDeleted",
        "The topic %s was deleted %.*s ago, with messages. This command lists the deleted topics "
        "that can still be brought back:",
        health_text_of(topic, "topic"), (int)age.size, (const char *)age.data);
    json_object_set_new(note, "command", json_string("geminga restore topics --deleted"));
    rt_buf_fini(&age);
}

// SETTINGS. A broker of an older release reports none.

static void setting_check(json_t *views, const char *key, const char *first_id, json_t *problems) {
    const json_t *first = json_object_get(json_object_get(views, first_id), "settings");
    const char *id;
    json_t *view;
    json_object_foreach(views, id, view) {
        const json_t *settings = json_object_get(view, "settings");
        const char *own = json_string_value(json_object_get(settings, key));
        if (!own || strcmp(own, health_text_of(first, key)) == 0) continue;
        health_finding_add(problems, "settingsDiffer",
                           "The setting %s is '%s' on broker %s, and '%s' on broker %s. Which one "
                           "applies depends on the broker. Give all brokers the same value.",
                           key, health_text_of(first, key), first_id, own, id);
        return;
    }
}

static void settings_check(json_t *views, json_t *problems) {
    const char *id, *key;
    json_t *view, *value;
    json_object_foreach(views, id, view) {
        json_t *settings = json_object_get(view, "settings");
        json_object_foreach(settings, key, value) setting_check(views, key, id, problems);
        if (settings) return;
    }
}

void health_protection_check(const struct health_facts *facts, json_t *problems) {
    const char *problem = rt_json_text_of(facts->pair, "problem");
    topics_check(facts->views, problems);
    backups_check(facts, problems);
    regions_check(facts->views, problems);
    if (*problem)
        json_object_set_new(
            health_finding_add(problems, "standbyProblem",
                               "The standby does not fully protect this cluster: %s. "
                               "This command says more:",
                               problem),
            "command", json_string("geminga region status"));
    settings_check(facts->views, problems);
}
