// The cursor of the other cluster, and the properties of its producer.
#include <string.h>

#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replication.h"
#include "broker/topic/standby_record.h"

const struct broker_subscription *replication_partner_cursor(const struct broker_topic *topic) {
    const struct broker_standby *record = broker_topic_standby(topic);
    for (const struct broker_subscription *at = topic->cursors; record && at; at = at->hh.next) {
        const char *cluster = at->cursor ? broker_replication_cluster(at) : NULL;
        if (cluster && (strcmp(cluster, record->active) == 0 || replication_leads(at))) return at;
    }
    return NULL;
}

struct rt_bytes replication_property_of(const struct broker_producer *producer, const char *key) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&producer->party.metadata));
    struct proto_pulsar_property pair;
    while (broker_party_next(&r, &pair)) {
        if (rt_bytes_equal(pair.key, rt_bytes_of(key))) return pair.value;
    }
    return RT_BYTES(NULL, 0);
}
