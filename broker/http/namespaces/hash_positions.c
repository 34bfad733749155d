// The hashes of the topics in a bundle. Operators use them as boundaries when they split the
// bundle.
#include <string.h>

#include "broker/http/call/bundle_calls.h"

struct positions_call {
    struct admin_call call;
    struct admin_bundle_calls bundles;
    struct broker_range range;
    json_t *positions;
};
static struct positions_call *position_call_of(struct admin_call *call) {
    return rt_container_of(call, struct positions_call, call);
}

// Whether the query names the topic, or the partitioned topic that it belongs to. A query without
// `topics` means all topics.
static bool is_topic_in_query(struct admin_call *call, const struct broker_name *name) {
    static const char key[] = "topics=";
    bool has_any = false;
    for (const char *at = rt_http_query_text(call->http); *at;) {
        size_t size = strcspn(at, "&");
        if (size >= strlen(key) && strncmp(at, key, strlen(key)) == 0) {
            struct rt_buf once = {0}, full = {0};
            struct rt_bytes given = RT_BYTES(at + strlen(key), size - strlen(key));
            // pulsar-admin encodes the name twice.
            bool is_same = !broker_name_decode(given, &once) &&
                           !broker_name_decode(rt_buf_bytes(&once), &full) &&
                           rt_bytes_starts_with(name->full, rt_buf_bytes(&full));
            if (is_same && full.size != name->full.size)
                is_same = name->partition >= 0 && full.size + 11 < name->full.size &&
                          memcmp(name->full.data + full.size, "-partition-", 11) == 0;
            rt_buf_fini(&once);
            rt_buf_fini(&full);
            if (is_same) return true;
            has_any = true;
        }
        at += size + (at[size] == '&');
    }
    return !has_any;
}

static void position_add(struct admin_call *call, struct rt_bytes full) {
    struct positions_call *own = position_call_of(call);
    struct broker_name name;
    bool is_here = broker_range_has(&own->range, full) && !broker_name_parse(full, &name);
    if (is_here && is_topic_in_query(call, &name))
        json_object_set_new(own->positions, rt_arena_text(call->arena, full),
                            json_integer(broker_bundle_hash(full)));
}

static void positions_reply(struct admin_call *call) {
    const char *space = admin_namespace(call);
    admin_reply_json(call, json_pack("{s:s, s:s, s:o}", "namespace", space, "bundle",
                                     admin_param(call, "bundle"), "topicHashPositions",
                                     position_call_of(call)->positions));
}

// Non-persistent topics exist only while they are loaded.
static void nonpersistent_topics_add(struct admin_call *call) {
    const struct broker_topic *topic = call->site->topics->items;
    const char *prefix =
        rt_arena_print(call->arena, "non-persistent://%s/%s/", admin_param(call, "tenant"),
                       admin_param(call, "namespace"));
    for (; topic; topic = topic->hh.next) {
        if (strncmp(topic->full, prefix, strlen(prefix)) == 0) position_add(call, topic->name.full);
    }
    positions_reply(call);
}

static void on_topics_listed(struct admin_call *call, rt_err err) {
    const char *tenant = admin_param(call, "tenant"), *space = admin_param(call, "namespace");
    struct rt_buf full = {0};
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    position_call_of(call)->positions = json_object();
    for (size_t i = 0; !err && i < call->steps.record.name_count; i++) {
        rt_buf_clear(&full);
        rt_buf_print(&full, "persistent://%s/%s/", tenant, space);
        if (!broker_name_decode(call->steps.record.names[i], &full))
            position_add(call, rt_buf_bytes(&full));
    }
    rt_buf_fini(&full);
    admin_visit(call, admin_shard_of_namespace(call, tenant, space), nonpersistent_topics_add);
}

static void topics_list(struct admin_call *call) {
    if (admin_path_set(call, "/managed-ledgers/%s/%s/persistent", admin_param(call, "tenant"),
                       admin_param(call, "namespace")))
        admin_list(call, on_topics_listed);
}

static void on_bundles_read(struct admin_call *call, rt_err err) {
    struct positions_call *own = position_call_of(call);
    if (err) return admin_finish_namespace(call, err);
    if (admin_bundle_parse(call, &own->range)) admin_bundle_calls(call, &own->bundles, topics_list);
}

static void get_positions(struct admin_call *call) {
    admin_bundles_read(call, on_bundles_read);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/namespaces/:tenant/:namespace/:bundle/topicHashPositions",
     ADMIN_NAMESPACE_POLICY, get_positions, sizeof(struct positions_call),
     "Get the hashes of the topics in a bundle"},
};
const struct admin_table admin_hash_positions = ADMIN_TABLE(routes);
