// What `geminga status` knows of a cluster, and the text and JSON that it makes of it. Pure.
#ifndef GEMINGA_CLI_STATUS_STATUS_H
#define GEMINGA_CLI_STATUS_STATUS_H

#include "broker/json.h"

enum { STATUS_TOPICS = 5, STATUS_GROUPS = 10 };  // in each list
#define STATUS_LOOPBACK_MARK " (loopback)"       // follows a port in a server's "openPorts"

// Answers of the admin API; NULL: there was none.
struct status_facts {
    const char *url;
    json_t *config;   // brokers/configuration/runtime
    json_t *leader;   // brokers/leaderBroker
    json_t *load;     // brokers/load-report: all brokers
    json_t *servers;  // brokers/metadata-servers
    json_t *bookies;  // bookies/status
    json_t *mqtt;     // mqtt/shards
    json_t *busiest;  // topics with the most traffic, of all brokers
    json_t *lagging;  // topics with the largest backlogs
    json_t *blocked;  // topics with a subscription that does not advance
    json_t *groups;   // of status_groups_merge(); the first ones may have the reasons in `why`
    json_t *workers;  // a page of amqp/consumers, those that are silent the longest first
    json_t *unasked;  // ids of registered brokers that did not list their topics
    json_t *silent;   // given addresses of brokers that did not answer
    json_t *views;    // brokers/reachability of each broker, by its id; null: it did not answer
    json_t *damage;   // bookies/damage
    json_t *health;   // /health of a cluster whose role keeps it from serving
    bool has_asked_for_bookies, is_damage_unknown;
    json_int_t topics;
    uint64_t now_ms;
};
void status_facts_fini(struct status_facts *facts);

// A server that answers without a role runs, but is not part of a majority.
bool status_server_runs(const json_t *server);
bool status_server_serves(const json_t *server);
// Whether the metadata servers are known and none of them serves. A leader keeps its role for some
// seconds without a majority, so a minority also counts if the broker could not list the bookies.
bool status_is_metadata_lost(const struct status_facts *facts);
// Ranks the view of a broker: the more of the cluster it reaches, the lower.
size_t status_view_faults(const json_t *view);
// The share of a resource of a load report, such as "cpu", that is used.
double status_percent_used(const json_t *report, const char *resource);

// Takes the `groups` of all brokers' topic-summaries, and returns one row for each group and topic.
// It has the sum of the lags, and the state of the worst partition. The gravest comes first.
json_t *status_groups_merge(json_t *partitions);
bool status_group_has_finding(const json_t *group);

// Lists of objects with `kind` and `text`, some with a `command` to run; the gravest comes first.
struct status_findings {
    json_t *problems;  // an operator must act
    json_t *notes;     // may be intended, and do not change the exit status
};
void status_findings_make(const struct status_facts *facts, struct status_findings *findings);
void status_findings_fini(struct status_findings *findings);

// Append their part of the screen.
void status_servers_print(const struct status_facts *facts, struct rt_buf *out);
void status_memory_print(const struct status_facts *facts, struct rt_buf *out);
void status_topics_print(const struct status_facts *facts, struct rt_buf *out);
void status_groups_print(const struct status_facts *facts, struct rt_buf *out);
void status_findings_print(const struct status_findings *findings, struct rt_buf *out);
// Returns the output of --json.
json_t *status_json(const struct status_facts *facts, const struct status_findings *findings);

// Appends a size as "57.5 GiB" or a number as "1.2k".
void status_size_print(double bytes, struct rt_buf *out);
void status_number_print(double number, struct rt_buf *out);
// "0.1.0" of "0.1.0 (3c9410f7d3)" and of "3.9.3-geminga-0.1.0 (...), built on ...".
struct rt_bytes status_version_of(const char *text);

#endif
