// Compares which servers each broker reaches. If only some brokers reach a server, it runs and a
// network link is broken. judge.c reports a server that none reaches as down.
#include "broker/health/findings.h"

static size_t unreached_server_count(const json_t *view, const char *group) {
    const char *name;
    json_t *is_reached;
    size_t count = 0;
    json_object_foreach(json_object_get(view, group), name, is_reached) count +=
        json_is_false(is_reached);
    return count;
}

size_t health_view_fault_score(const json_t *view) {
    enum { GRAVE = 1000 };  // more than any number of servers
    bool is_grave = json_object_get(view, "metadataSilentSeconds") ||
                    json_is_string(json_object_get(view, "steppedAside"));
    return (is_grave ? GRAVE : 0) + unreached_server_count(view, "metadataServers") +
           unreached_server_count(view, "bookies");
}

static bool is_reached_by_any(json_t *views, const char *group, const char *name) {
    const char *id;
    json_t *view;
    json_object_foreach(views, id, view) {
        if (json_is_true(json_object_get(json_object_get(view, group), name))) return true;
    }
    return false;
}

static void unreachable_report(json_t *problems, const char *id, const char *noun,
                               struct rt_buf *names) {
    if (names->size)
        health_finding_add(problems, "cannotReach",
                           "Broker %s cannot reach these %s, although they run: %.*s. Check the "
                           "network between them.",
                           id, noun, (int)names->size, (const char *)names->data);
    rt_buf_fini(names);
}

static void servers_check(json_t *views, const char *id, const char *group, const char *noun,
                          json_t *problems) {
    struct rt_buf names = {0};
    const char *name;
    json_t *is_reached;
    json_object_foreach(json_object_get(json_object_get(views, id), group), name, is_reached) {
        if (json_is_false(is_reached) && is_reached_by_any(views, group, name))
            rt_buf_print(&names, "%s%s", names.size ? ", " : "", name);
    }
    unreachable_report(problems, id, noun, &names);
}

static void peers_check(json_t *views, const char *id, json_t *problems) {
    const json_t *peers = json_object_get(json_object_get(views, id), "unreachableBrokers");
    struct rt_buf names = {0};
    for (size_t i = 0; i < json_array_size(peers); i++) {
        const char *name = json_string_value(json_array_get(peers, i));
        if (name && json_is_object(json_object_get(views, name)))
            rt_buf_print(&names, "%s%s", names.size ? ", " : "", name);
    }
    unreachable_report(problems, id, "brokers", &names);
}

static void view_check(const struct health_facts *facts, const char *id, const json_t *view,
                       json_t *problems) {
    if (json_is_string(json_object_get(view, "steppedAside")))
        health_finding_add(problems, "brokerSteppedAside",
                           "Broker %s has stepped aside, and others serve its topics: %s", id,
                           health_text_of(view, "steppedAside"));
    if (json_object_get(view, "metadataSilentSeconds") && !health_is_metadata_lost(facts))
        health_finding_add(problems, "brokerWithoutMetadata",
                           "Broker %s has had no answer from the metadata service for %.0f s.", id,
                           health_number_of(view, "metadataSilentSeconds"));
    servers_check(facts->views, id, "metadataServers", "metadata servers", problems);
    servers_check(facts->views, id, "bookies", "bookies", problems);
    peers_check(facts->views, id, problems);
    if (health_number_of(view, "stalledTopicCount") > 0)
        health_finding_add(problems, "topicsStalled",
                           "Broker %s cannot store the messages of %.0f of its topics, such as %s. "
                           "Their producers wait.",
                           id, health_number_of(view, "stalledTopicCount"),
                           health_text_of(view, "stalledTopic"));
    const json_t *waiting = json_object_get(view, "waitingReaders");
    if (waiting)
        health_finding_add(problems, "readersWait",
                           "Readers of %.0f of the topics of broker %s wait for an entry, as in "
                           "%s: %s. If it is the last entry of a replicated topic, publishers may "
                           "wait too. Check bookies, buckets and mounted folders.",
                           health_number_of(waiting, "count"), id, health_text_of(waiting, "topic"),
                           health_text_of(waiting, "reason"));
}

void health_views_check(const struct health_facts *facts, json_t *problems) {
    const char *id;
    json_t *view;
    json_object_foreach(facts->views, id, view) {
        if (json_is_object(view))
            view_check(facts, id, view, problems);
        else
            health_finding_add(
                problems, "brokerSilent",
                "Broker %s is registered, but does not answer broker %s. If it hangs, "
                "its topics are unavailable until its session ends. Check its "
                "machine, its certificate and the network.",
                id, health_text_of(facts->config, "brokerId"));
    }
}
