#include "broker/features/replication/shadows.h"

extern const struct broker_feature_kind
    broker_feature_shadows;  // declared in broker/features/features.h

struct shadows {
    struct broker_feature feature;
    struct rt_list replicators;
};

struct common {
    struct broker_common common;
    struct replication_remotes *remotes;
};

static struct shadows *shadows_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct shadows, feature);
}

void broker_shadows_start(struct broker_topics *topics, const struct broker_config *config,
                          const char *url, const char *url_tls) {
    struct common *self = RT_NEW(struct common);
    self->remotes = replication_remotes_new(topics);
    replication_remotes_configure(self->remotes, config);
    replication_remotes_set_own_urls(self->remotes, url, url_tls);
    broker_common_add(topics, &self->common, &broker_feature_shadows);
}

static void on_loop_stop(struct broker_common *common) {
    struct common *self = rt_container_of(common, struct common, common);
    replication_remotes_close(self->remotes);
    rt_free(self);
}

struct replication_remotes *broker_own_cluster(const struct broker_topics *topics) {
    const struct broker_common *common = broker_common_of(topics, &broker_feature_shadows);
    return common ? rt_container_of(common, const struct common, common)->remotes : NULL;
}

bool broker_shadows_exist(const struct broker_topic *topic) {
    return topic->settings.has_shadows;
}

// THE LIST

// The policy names partitioned topics. Each partition of the source topic has its own shadow.
static void shadow_name_print(const struct broker_topic *topic, const json_t *item,
                              struct rt_buf *name) {
    broker_name_complete(rt_bytes_of(json_string_value(item)), name);
    if (topic->name.partition >= 0) rt_buf_print(name, "-partition-%d", (int)topic->name.partition);
}

static bool has_shadow(const struct broker_topic *topic, const json_t *list, const char *shadow) {
    size_t i;
    const json_t *item;
    bool has = false;
    json_array_foreach(list, i, item) {
        struct rt_buf name = {0};
        if (json_is_string(item)) shadow_name_print(topic, item, &name);
        has |= rt_bytes_equal(rt_buf_bytes(&name), rt_bytes_of(shadow));
        rt_buf_fini(&name);
    }
    return has;
}

static void replicator_add(struct shadows *self, const json_t *item) {
    struct broker_topic *topic = self->feature.topic;
    struct rt_buf name = {0};
    bool is_known = false;
    shadow_name_print(topic, item, &name);
    rt_list_each (node, &self->replicators) {
        const struct shadow_replicator *known =
            rt_container_of(node, struct shadow_replicator, link);
        is_known |= rt_bytes_equal(rt_bytes_of(known->shadow), rt_buf_bytes(&name));
    }
    if (!is_known) {
        struct shadow_replicator *made =
            shadow_replicator_new(topic, broker_own_cluster(topic->topics), rt_buf_bytes(&name));
        rt_list_push_back(&self->replicators, &made->link);
    }
    rt_buf_fini(&name);
}

static void shadow_list_apply(struct shadows *self, const json_t *list) {
    size_t i;
    const json_t *item;
    rt_list_each_safe (node, &self->replicators) {
        struct shadow_replicator *known = rt_container_of(node, struct shadow_replicator, link);
        if (!has_shadow(self->feature.topic, list, known->shadow)) shadow_replicator_close(known);
    }
    json_array_foreach(list, i, item) {
        if (json_is_string(item)) replicator_add(self, item);
    }
}

static void on_settings_change(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_shadows);
    json_t *policies = NULL;
    if (!feature && !topic->settings.has_shadows) return;
    if (!topic->name.is_persistent || !broker_common_of(topic->topics, &broker_feature_shadows))
        return;
    if (!feature) {
        struct shadows *self = RT_NEW(struct shadows);
        rt_list_init(&self->replicators);
        feature = &self->feature;
        broker_feature_add(topic, feature, &broker_feature_shadows);
    }
    if (topic->overrides && rt_json_parse(rt_buf_bytes(topic->overrides), &policies, NULL))
        return;  // a damaged record says nothing about shadow topics
    shadow_list_apply(shadows_of(feature), json_object_get(policies, "shadowTopics"));
    json_decref(policies);
}

// LIFE OF THE TOPIC

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    (void)deletes;
    rt_list_each_safe (node, &shadows_of(feature)->replicators)
        shadow_replicator_close(rt_container_of(node, struct shadow_replicator, link));
}

static void destroy(struct broker_feature *feature) {
    rt_free(shadows_of(feature));
}

static void on_dispatch_wake(struct broker_feature *feature) {
    rt_list_each (node, &shadows_of(feature)->replicators)
        shadow_replicator_wake(rt_container_of(node, struct shadow_replicator, link));
}

const struct broker_feature_kind broker_feature_shadows = {
    .name = "shadows",
    .on_loop_stop = on_loop_stop,
    .on_settings_change = on_settings_change,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .on_dispatch_wake = on_dispatch_wake,
};
