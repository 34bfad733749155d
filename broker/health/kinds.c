// The kinds of findings: their entries in the run book, and their metric.
#include <math.h>
#include <string.h>

#include "broker/health/findings.h"
#include "runtime/metrics/metrics.h"

#define SERVERS "server-alerts"
#define STORAGE "storage-alerts"
#define DAMAGE "damage-and-loss-alerts"
#define COPIES "backup-and-replication-alerts"
#define CONSUMERS "consumer-alerts"
#define PUBLISHERS "publisher-alerts"
#define ANY "GemingaProblem", SERVERS  // the alert of all problems that no other alert covers
#define UNKNOWN "GemingaHealthUnknown", SERVERS, "unknown"

// A run book entry has the name of its alert. The first row is the default for unlisted kinds.
static const struct kind {
    const char *name, *entry, *section, *severity;
} kinds[] = {
    {"other", ANY, "problem"},
    {"notAsked", UNKNOWN},
    {"noAnswer", UNKNOWN},
    {"brokersUnknown", UNKNOWN},
    {"bookiesUnknown", UNKNOWN},
    {"damageUnknown", UNKNOWN},
    {"metadataMajorityLost", "GemingaNoMetadataLeader", SERVERS, "problem"},
    {"metadataServerDown", "GemingaMetadataServerMissing", SERVERS, "problem"},
    {"metadataServerProblem", ANY, "problem"},
    {"brokerDown", "GemingaServerDown", SERVERS, "problem"},
    {"brokerMissing", "GemingaBrokerMissing", SERVERS, "problem"},
    {"brokerSilent", "GemingaBrokerMissing", SERVERS, "problem"},
    {"brokerSteppedAside", "GemingaBrokerSteppedAside", SERVERS, "problem"},
    {"brokerWithoutMetadata", "GemingaNoMetadataService", SERVERS, "problem"},
    {"brokersRefuse", ANY, "problem"},
    {"cannotReach", ANY, "problem"},
    {"noLeaderBroker", ANY, "problem"},
    {"loadReportOld", ANY, "problem"},
    {"versionsDiffer", "GemingaBrokersDiffer", SERVERS, "problem"},
    {"settingsDiffer", "GemingaBrokersDiffer", SERVERS, "problem"},
    {"certificateExpires", "GemingaCertificateExpires", SERVERS, "note"},
    {"certificateExpired", "GemingaCertificateExpires", SERVERS, "problem"},
    {"certificateRefused", "GemingaCertificateExpires", SERVERS, "problem"},
    {"topicsStalled", "GemingaTopicsStalled", SERVERS, "problem"},
    {"readersWait", ANY, "problem"},
    {"recordFull", ANY, "problem"},
    {"shardUnavailable", ANY, "problem"},
    {"bookieDown", "GemingaBookieDown", STORAGE, "problem"},
    {"tooFewBookies", "GemingaBookieDown", STORAGE, "problem"},
    {"bookieReadOnly", "GemingaBookieNotWritable", STORAGE, "problem"},
    {"bookieInDoubt", "GemingaBookieInDoubt", STORAGE, "problem"},
    {"diskFull", "GemingaBookieDiskFull", STORAGE, "problem"},
    {"ledgersLackCopies", "GemingaLedgersLackCopies", STORAGE, "problem"},
    {"ledgersInTooFewRacks", "GemingaLedgersInTooFewRacks", STORAGE, "problem"},
    {"offloadFails", "GemingaOffloadFails", STORAGE, "problem"},
    {"dataLost", "GemingaDataLost", DAMAGE, "problem"},
    {"dataDamaged", "GemingaDamageReported", DAMAGE, "problem"},
    {"dataRepaired", "GemingaDamageReported", DAMAGE, "problem"},
    {"damageOmitted", "GemingaDamageReported", DAMAGE, "problem"},
    {"backupsFail", "GemingaBackupsFail", COPIES, "problem"},
    {"backupOld", "GemingaBackupIsOld", COPIES, "problem"},
    {"copy", "GemingaClusterIsCopy", COPIES, "problem"},
    {"standby", "GemingaStandbyBehind", COPIES, "problem"},
    {"standbyProblem", "GemingaStandbyBehind", COPIES, "problem"},
    {"replicationHeldUp", "GemingaReplicationDisconnected", COPIES, "problem"},
    {"replicationBehind", "GemingaRegionAtRisk", COPIES, "problem"},
    {"subscriptionBlocked", "GemingaNoAcknowledgements", CONSUMERS, "problem"},
    {"noConsumers", "GemingaNoConsumer", CONSUMERS, "note"},
    {"groupSilent", "GemingaKafkaGroupStuck", CONSUMERS, "note"},
    {"consumerSilent", "GemingaAmqpConsumerStuck", CONSUMERS, "note"},
    {"consumerStuck", "GemingaAmqpConsumerStuck", CONSUMERS, "problem"},
    {"sessionFull", "GemingaMqttMessagesDropped", CONSUMERS, "problem"},
    {"offlineSessionFull", "GemingaMqttMessagesDropped", CONSUMERS, "note"},
    {"producersRefused", "GemingaProducersRefused", PUBLISHERS, "problem"},
    {"memoryFull", "GemingaMemoryFull", SERVERS, "problem"},
    {"fileDescriptors", "GemingaFileDescriptors", SERVERS, "problem"},
    {"entriesLost", "GemingaLostEntriesSkipped", DAMAGE, "note"},
    {"backlogNearQuota", "GemingaBacklogQuota", CONSUMERS, "note"},
    {"amqpDeadLettersStuck", "GemingaAmqpDeadLettersStuck", CONSUMERS, "problem"},
    {"mqttMessagesDropped", "GemingaMqttMessagesDropped", CONSUMERS, "note"},
    {"mqttMessagesUnstored", "GemingaMqttMessagesUnstored", PUBLISHERS, "note"},
    {"amqpMessagesRefused", "GemingaAmqpMessagesRefused", PUBLISHERS, "note"},
    {"amqpPublishersBlocked", "GemingaAmqpPublishersBlocked", PUBLISHERS, "note"},
    {"halfMessagesParked", "GemingaHalfMessagesParked", PUBLISHERS, "problem"},
    {"halfMessagesStuck", "GemingaHalfMessagesStuck", PUBLISHERS, "problem"},
    {"delayedMessagesStuck", "GemingaHalfMessagesStuck", PUBLISHERS, "problem"},
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

static size_t index_of(const char *name) {
    for (size_t i = 1; i < KINDS; i++) {
        if (strcmp(kinds[i].name, name) == 0) return i;
    }
    return 0;
}

static void kind_describe(json_t *finding, const struct kind *kind) {
    json_object_set_new(finding, "entry", json_string(kind->entry));
    json_object_set_new(finding, "runbook", json_sprintf("docs/run-book.md#%s", kind->section));
    if (strcmp(kind->severity, "unknown") == 0)
        json_object_set_new(finding, "isUnknown", json_true());
}

// A note of an unlisted kind has no alert, and so no entry.
static void runbook_links_add(json_t *list, bool are_notes) {
    json_t *finding;
    size_t i = 0;
    json_array_foreach(list, i, finding) {
        const struct kind *kind = &kinds[index_of(health_text_of(finding, "kind"))];
        if (json_object_get(finding, "entry") || (are_notes && kind == kinds)) continue;
        kind_describe(finding, kind);
    }
}

void health_standby_add(json_t *problems, const char *url, const char *state) {
    json_t *finding =
        health_finding_add(problems, "standby",
                           "The cluster at %s serves no clients; its state is: %s. "
                           "`geminga region status --standby-key-file FILE` says more.",
                           url, state);
    const char *entry = strcmp(state, "fenced") == 0    ? "GemingaClusterFenced"
                        : strcmp(state, "waiting") == 0 ? "GemingaPrimaryWaits"
                                                        : NULL;
    if (!entry) return;
    json_object_set_new(finding, "entry", json_string(entry));
    json_object_set_new(finding, "runbook", json_string("docs/run-book.md#" COPIES));
}

void health_follower_add(json_t *problems, const char *url, struct health_follower metrics) {
    struct rt_buf cut = {0};
    if (isfinite(metrics.cut_age_s)) {
        rt_buf_print(&cut, "Its last complete cut is ");
        health_time_print(metrics.cut_age_s, &cut);
        rt_buf_print(&cut, " old");
    } else {
        rt_buf_print(&cut, "It has no complete cut");
    }
    if (metrics.has_problem > 0) {
        // An operator may answer a lost primary with a promotion, so only its silence suggests one.
        const char *trouble = isnan(metrics.behind_bytes)
                                  ? "hears from no primary, which may be lost or cut off"
                                  : "does not fully protect its primary";
        health_finding_add(
            problems, "standbyProblem",
            "The standby at %s %s. %.*s. `geminga region status --standby-key-file FILE` says why.",
            url, trouble, (int)cut.size, (const char *)cut.data);
    } else {
        json_t *finding = health_finding_add(
            problems, "standby",
            "The cluster at %s is a standby, and follows its primary. %.*s. A standby answers no "
            "other checks; ask the primary.",
            url, (int)cut.size, (const char *)cut.data);
        kind_describe(finding, &kinds[index_of("notAsked")]);
    }
    rt_buf_fini(&cut);
}

void health_findings_describe(struct health_findings *findings) {
    runbook_links_add(findings->problems, false);
    runbook_links_add(findings->notes, true);
}

static void findings_count_by_kind(const json_t *list, unsigned counts[KINDS]) {
    for (size_t i = 0; i < json_array_size(list); i++)
        counts[index_of(health_text_of(json_array_get(list, i), "kind"))]++;
}

void health_metrics_print(const json_t *report, const char *cluster, struct rt_buf *out) {
    unsigned counts[KINDS] = {0};
    struct rt_buf labels = {0};
    findings_count_by_kind(json_object_get(report, "notes"), counts);
    counts[0] = 0;
    findings_count_by_kind(json_object_get(report, "problems"), counts);
    if (!report) counts[index_of("notAsked")] = 1;
    rt_metric_label(&labels, "cluster", rt_bytes_of(cluster));
    rt_buf_print(out,
                 "# HELP geminga_health_findings Findings that geminga status shows\n"
                 "# TYPE geminga_health_findings gauge\n");
    for (size_t i = 0; i < KINDS; i++)
        rt_buf_print(
            out, "geminga_health_findings{%s,kind=\"%s\",severity=\"%s\",entry=\"%s\"} %u\n",
            (const char *)labels.data, kinds[i].name, kinds[i].severity, kinds[i].entry, counts[i]);
    rt_buf_fini(&labels);
}
