// What is known of a cluster, and what is wrong with it. README.md lists the findings. Pure.
#ifndef GEMINGA_BROKER_HEALTH_HEALTH_H
#define GEMINGA_BROKER_HEALTH_HEALTH_H

#include "runtime/json/json.h"

#define HEALTH_PATH "/admin/v2/health"
#define HEALTH_ABSENT_PATH HEALTH_PATH "/absent-brokers"
#define HEALTH_LOOPBACK_MARK " (loopback)"       // follows a port in a server's "openPorts"
enum { HEALTH_TOPICS = 5, HEALTH_GROUPS = 10 };  // in each list

// The responses of the admin API; NULL where there was none.
struct health_facts {
    json_t *config;   // a few keys of brokers/configuration/runtime, and the judge's `brokerId`
    json_t *leader;   // brokers/leaderBroker
    json_t *load;     // brokers/load-report: all brokers
    json_t *absent;   // health/absent-brokers, without brokers that have stepped aside
    json_t *servers;  // brokers/metadata-servers
    json_t *bookies;  // bookies/status
    json_t *mqtt;     // mqtt/shards
    json_t *pair;     // region/pair
    json_t *busiest;  // topics with the most traffic, of all brokers
    json_t *lagging;  // topics with the largest backlogs
    json_t *blocked;  // topics with a subscription that does not advance
    json_t *groups;   // of health_groups_merge(); the first ones may have the reasons in `why`
    json_t *workers;  // a page of amqp/consumers, the longest-silent consumer first
    json_t *views;    // brokers/reachability of each broker, by its id; null: it did not answer
    json_t *damage;   // bookies/damage
    json_t *deleted;  // deletedTopics: only the latest
    json_t *unasked;  // for each subject of a request that has failed, the reason
    bool has_asked_for_bookies, is_damage_unknown;
    json_int_t topics;
    uint64_t now_ms;
};
void health_facts_fini(struct health_facts *facts);

// A server that answers without a role runs, but is not part of a majority.
bool health_server_runs(const json_t *server);
bool health_server_serves(const json_t *server);
// Whether the metadata servers are known and none of them serves. Also true if only a minority
// serves and the broker could not list the bookies, since a leader keeps its role for some seconds
// without a majority.
bool health_is_metadata_lost(const struct health_facts *facts);
// Scores a broker's view: the more of the cluster the broker reaches, the lower the result.
size_t health_view_fault_score(const json_t *view);
// The share of a resource of a load report, such as "cpu", that is used.
double health_percent_used(const json_t *report, const char *resource);

// Takes the `groups` of all brokers' topic-summaries, and returns one row for each group and topic.
// It has the sum of the lags, and the state of the worst partition. The most severe comes first.
json_t *health_groups_merge(json_t *partitions);
bool health_group_has_finding(const json_t *group);
void health_group_print(const json_t *group, struct rt_buf *out);  // its name and its lag

// Lists of objects with `kind`, `text`, `entry` and `runbook`, some with a `command` to run or with
// `isUnknown`. The gravest comes first.
struct health_findings {
    json_t *problems;  // an operator must act
    json_t *notes;     // may be intended
};
void health_findings_make(const struct health_facts *facts, struct health_findings *findings);
void health_findings_fini(struct health_findings *findings);
// Returns "healthy", "problems", or "unknown" if all problems are requests that got no response.
const char *health_state_of(const struct health_findings *findings);

// A REPORT is the answer at HEALTH_PATH: `state`, `problems`, `notes` and `facts`.
json_t *health_report_make(const struct health_facts *facts);
// Returns false if `report` is not a valid report. Both results have to be released in any case.
bool health_report_read(const json_t *report, struct health_facts *facts,
                        struct health_findings *findings);
// Prints geminga_health_findings in the format of Prometheus. A report that is NULL counts as one
// finding `notAsked`.
void health_metrics_print(const json_t *report, const char *cluster, struct rt_buf *out);

#endif
