#include "broker/cluster/placement/averages.h"

// The traffic assumed for a bundle without samples, in each direction.
#define UNKNOWN_MESSAGES 50
#define UNKNOWN_BYTES 50000

static json_t *mean_json(const struct broker_load_mean *mean, int samples_max) {
    const struct broker_load_traffic *traffic = &mean->traffic;
    return json_pack("{s:i, s:i, s:f, s:f, s:f, s:f}", "maxSamples", samples_max, "numSamples",
                     (int)mean->samples, "msgThroughputIn", traffic->bytes_in, "msgThroughputOut",
                     traffic->bytes_out, "msgRateIn", traffic->messages_in, "msgRateOut",
                     traffic->messages_out);
}

void broker_load_averages_print(const struct broker_load_bundle *bundle, struct rt_buf *out) {
    json_t *record =
        json_pack("{s:o, s:o, s:I}", "shortTermData", mean_json(&bundle->recent, BROKER_LOAD_SHORT),
                  "longTermData", mean_json(&bundle->usual, BROKER_LOAD_LONG), "topics",
                  (json_int_t)bundle->stats.topics);
    rt_json_print(record, out);
    json_decref(record);
}

static void mean_restore_from_record(struct broker_load_mean *mean, unsigned samples_max,
                                     const json_t *record) {
    json_int_t samples = json_integer_value(json_object_get(record, "numSamples"));
    if (samples <= (json_int_t)mean->samples) return;
    mean->samples = samples < (json_int_t)samples_max ? (unsigned)samples : samples_max;
    broker_load_traffic_read(record, &mean->traffic);
}

void broker_load_averages_restore(struct broker_load_cluster *cluster, const char *bundle,
                                  const json_t *record, uint64_t now_ns) {
    const json_t *recent = json_object_get(record, "shortTermData");
    const json_t *usual = json_object_get(record, "longTermData");
    if (!recent || !usual) return;
    struct broker_load_bundle *found = broker_load_bundle_get(cluster, bundle);
    if (!found->at && !found->free_since_ns) found->free_since_ns = now_ns;
    mean_restore_from_record(&found->recent, BROKER_LOAD_SHORT, recent);
    mean_restore_from_record(&found->usual, BROKER_LOAD_LONG, usual);
}

static void traffic_sum(struct broker_load_traffic *sum, const struct broker_load_mean *mean) {
    static const struct broker_load_traffic unknown = {UNKNOWN_MESSAGES, UNKNOWN_MESSAGES,
                                                       UNKNOWN_BYTES, UNKNOWN_BYTES};
    const struct broker_load_traffic *traffic = mean->samples ? &mean->traffic : &unknown;
    sum->messages_in += traffic->messages_in;
    sum->messages_out += traffic->messages_out;
    sum->bytes_in += traffic->bytes_in;
    sum->bytes_out += traffic->bytes_out;
}

void broker_load_averages_sum(const struct broker_load_cluster *cluster,
                              const struct broker_load_member *member, struct rt_buf *out) {
    struct broker_load_traffic recent = {0}, usual = {0};
    for (const struct broker_load_bundle *bundle = cluster->bundles; bundle;
         bundle = bundle->hh.next) {
        if (bundle->at != member) continue;
        traffic_sum(&recent, &bundle->recent);
        traffic_sum(&usual, &bundle->usual);
    }
    json_t *record = json_pack(
        "{s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f}", "shortTermMsgThroughputIn", recent.bytes_in,
        "shortTermMsgThroughputOut", recent.bytes_out, "shortTermMsgRateIn", recent.messages_in,
        "shortTermMsgRateOut", recent.messages_out, "longTermMsgThroughputIn", usual.bytes_in,
        "longTermMsgThroughputOut", usual.bytes_out, "longTermMsgRateIn", usual.messages_in,
        "longTermMsgRateOut", usual.messages_out);
    rt_json_print(record, out);
    json_decref(record);
}
