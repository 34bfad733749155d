// A lookup takes its keys in order, with a limited number of reads under way. The namespace is
// listed at most once, when an id is not in the cache or all topics are wanted.
#include "broker/listeners/kafka/topics/directory.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/topics/cache.h"
#include "broker/listeners/kafka/topics/internal_topic.h"
#include "broker/names/kafka.h"

// FULL_NAME_MAX leaves room for the suffix of a partition.
enum {
    READS_MAX = 64,
    KEYS_PER_TURN = 2000,
    LIMIT_MS = 10000,
    FULL_NAME_MAX = BROKER_NAME_MAX - 32
};

struct hashed_name {
    uint8_t hash[KAFKA_ID_NAME_SIZE];
    struct rt_bytes local;  // Kafka's name
};

struct kafka_search {
    struct kafka_lookup *lookup;
    struct kafka_server *server;
    const struct kafka_topic_key *keys;
    size_t next;
    struct rt_list reads;  // struct kafka_cached_topic
    unsigned read_count;
    struct broker_wholes_query listing;
    bool is_listed;
    struct hashed_name *names;  // of the namespace, by hash; NULL: they are not known
    size_t name_count;
    struct kafka_count_wait counting;
    struct broker_deadline deadline;
    struct rt_timer next_turn;
};

static void search_advance(struct kafka_search *search);

// Whether uncached topics can be read. While the metadata service is away, cached topics are
// answered without waiting for the others.
static bool can_read_uncached_topics(const struct kafka_search *search) {
    return !kafka_directory_of(search->server)->cache.is_closed &&
           !broker_service_lacks_metadata(search->server->service);
}

// ENDING

void kafka_lookup_abandon(struct kafka_lookup *lookup) {
    struct kafka_search *search = lookup->search;
    if (!search) return;
    lookup->search = NULL;
    rt_list_each_safe (node, &search->reads)
        broker_cached_topic_discard(rt_container_of(node, struct broker_cached_topic, link));
    broker_survey_topic_names_abandon(&search->listing);
    kafka_partition_count_abandon(&search->counting);
    broker_deadline_stop(&search->deadline);
    rt_timer_cancel(&search->next_turn);
    broker_service_unref(search->server->service);
    rt_free(search);
}

static void missing_topics_remove(struct kafka_lookup *lookup) {
    size_t kept = 0;
    for (size_t i = 0; i < lookup->count; i++) {
        enum kafka_presence presence = lookup->topics[i].presence;
        if (presence == KAFKA_TOPIC_EXISTS || presence == KAFKA_TOPIC_UNDECIDED)
            lookup->topics[kept++] = lookup->topics[i];
    }
    lookup->count = kept;
}

// Returns false if the name is illegal.
static bool result_name_resolve(const struct kafka_lookup *lookup, struct kafka_topic *result,
                                struct rt_bytes given) {
    if (kafka_topic_name_resolve(lookup->space, given, lookup->arena, &result->name) &&
        result->name.full.size <= FULL_NAME_MAX)
        return true;
    *result = (struct kafka_topic){.presence = KAFKA_TOPIC_ILLEGAL};
    return false;
}

static void search_finish(struct kafka_search *search) {
    struct kafka_lookup *lookup = search->lookup;
    struct broker_service *service = search->server->service;
    for (size_t i = search->next; i < lookup->count; i++) {
        if (search->keys[i].name.data)
            (void)result_name_resolve(lookup, &lookup->topics[i], search->keys[i].name);
    }
    if (lookup->lists) missing_topics_remove(lookup);
    broker_service_ref(service);
    kafka_lookup_abandon(lookup);
    lookup->done(lookup);
    broker_service_unref(service);
}

static void on_lookup_deadline(struct broker_deadline *deadline, rt_err err) {
    (void)err;  // the remaining topics stay undecided
    search_finish(rt_container_of(deadline, struct kafka_search, deadline));
}

// THE NAMES OF THE NAMESPACE

static int hash_compare(const void *a, const void *b) {
    return memcmp(a, b, KAFKA_ID_NAME_SIZE);
}

static void names_hash(struct kafka_search *search, const struct rt_bytes *locals, size_t count) {
    struct kafka_lookup *lookup = search->lookup;
    struct kafka_topic topic;
    search->names = rt_arena_zero(lookup->arena, count + 1, sizeof(*search->names));
    for (size_t i = 0; i < count; i++) {
        const struct rt_bytes local = broker_kafka_name_of(locals[i], lookup->arena);
        if (!kafka_topic_name_is_legal(local) || !result_name_resolve(lookup, &topic, local))
            continue;
        struct hashed_name *name = &search->names[search->name_count++];
        name->local = kafka_topic_name(&topic, lookup->arena);
        kafka_topic_name_hash(topic.name.full, name->hash);
    }
    qsort(search->names, search->name_count, sizeof(*search->names), hash_compare);
}

int kafka_topic_keys_compare(const void *a, const void *b) {
    const struct kafka_topic_key *x = a, *y = b;
    return rt_bytes_compare(x->name, y->name);
}

// Sorts the keys again, since the stored (escaped) names sort differently from Kafka's names.
static void keys_build(struct kafka_search *search, const struct rt_bytes *locals, size_t count) {
    struct kafka_lookup *lookup = search->lookup;
    struct kafka_topic_key *keys = rt_arena_zero(lookup->arena, count + 1, sizeof(*keys));
    for (size_t i = 0; i < count; i++) {
        const struct rt_bytes local = broker_kafka_name_of(locals[i], lookup->arena);
        if (kafka_topic_name_is_legal(local))
            keys[lookup->count++].name = rt_arena_copy(lookup->arena, local);
    }
    qsort(keys, lookup->count, sizeof(*keys), kafka_topic_keys_compare);
    search->keys = keys;
    lookup->topics = rt_arena_zero(lookup->arena, count + 1, sizeof(*lookup->topics));
    lookup->is_list_undecided = false;
}

static void on_topics_listed(struct broker_wholes_query *query, rt_err err,
                             const struct rt_bytes *locals, size_t count) {
    struct kafka_search *search = rt_container_of(query, struct kafka_search, listing);
    search->is_listed = true;
    if (!err && search->lookup->sees_internal)
        locals = kafka_internal_topic_insert(search->server, locals, &count, search->lookup->arena);
    if (!err) (search->lookup->lists ? keys_build : names_hash)(search, locals, count);
    search_advance(search);
}

// Returns whether the search has to wait for the list.
static bool topic_list_await(struct kafka_search *search) {
    if (search->listing.search) return true;
    if (search->is_listed || !can_read_uncached_topics(search)) return false;
    search->listing.done = on_topics_listed;
    broker_survey_topic_names(search->server->service, search->lookup->space, &search->listing);
    return true;
}

// ONE KEY

static bool has_id(const struct kafka_topic *topic, const struct kafka_topic_key *key) {
    return memcmp(&topic->id, &key->id, sizeof(key->id)) == 0;
}

static void result_copy(struct kafka_topic *result, const struct kafka_topic *topic) {
    const struct broker_name name = result->name;
    *result = *topic;
    result->name = name;
}

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct kafka_cached_topic *item =
        rt_container_of(watch, struct kafka_cached_topic, cached.watch);
    struct kafka_search *search = item->search;
    struct kafka_topic *result = item->result;
    const struct kafka_topic_key *key = &search->keys[result - search->lookup->topics];
    if (err == RT_ENOTFOUND) {
        result->presence = KAFKA_TOPIC_ABSENT;
        kafka_cache_forget(item->directory, result->name.full);
        if (search->lookup->sees_internal &&
            !broker_survey_lacks_namespace(search->server->service, &result->name))
            kafka_internal_topic_describe(search->server, result);
    }
    if (err) {
        broker_cached_topic_discard(&item->cached);
    } else {
        item->space_properties = json_incref(
            broker_survey_namespace_properties(search->server->service, &item->topic.name));
        kafka_topic_describe(&item->topic, record, item->space_properties);
        result_copy(result, &item->topic);
        kafka_cache_add(item);
    }
    if (!key->name.data && result->presence != KAFKA_TOPIC_UNDECIDED && !has_id(result, key))
        *result = (struct kafka_topic){.presence = KAFKA_TOPIC_ABSENT};
    search->read_count--;
    search_advance(search);
}

static void topic_record_read_start(struct kafka_search *search, struct kafka_topic *result) {
    struct kafka_cached_topic *item =
        kafka_cached_topic_new(kafka_directory_of(search->server), result->name.full);
    item->search = search;
    item->result = result;
    item->cached.watch.read = on_topic_record_read;
    rt_list_push_back(&search->reads, &item->cached.link);
    search->read_count++;
    broker_record_watch_start(&item->cached.watch, search->server->service, &item->topic.name);
}

static void name_find(struct kafka_search *search, struct rt_bytes given) {
    struct kafka_lookup *lookup = search->lookup;
    const struct kafka_topic_key *key = &search->keys[search->next];
    struct kafka_topic *result = &lookup->topics[search->next];
    if (!result_name_resolve(lookup, result, given)) return;
    const struct kafka_topic *cached =
        lookup->is_fresh ? NULL : kafka_directory_peek(search->server, lookup->space, given);
    if (cached && cached->partitions >= key->partitions_min &&
        (kafka_topic_id_is_zero(&key->id) || has_id(cached, key)))
        return result_copy(result, cached);
    if (can_read_uncached_topics(search)) topic_record_read_start(search, result);
}

// Returns false if the key has to wait for the list.
static bool next_key_find(struct kafka_search *search) {
    const struct kafka_topic_key *key = &search->keys[search->next];
    const struct kafka_topic *cached =
        key->name.data ? NULL
                       : kafka_directory_peek_id(search->server, search->lookup->space, &key->id);
    if (key->name.data || cached) {
        name_find(search, cached ? kafka_topic_name(cached, search->lookup->arena) : key->name);
        return true;
    }
    if (topic_list_await(search)) return false;
    if (!search->names) return true;
    const struct hashed_name *name =
        bsearch(&key->id, search->names, search->name_count, sizeof(*name), hash_compare);
    if (name)
        name_find(search, name->local);
    else
        search->lookup->topics[search->next].presence = KAFKA_TOPIC_ABSENT;
    return true;
}

// ALL KEYS

static void on_internal_partitions_counted(struct kafka_count_wait *wait) {
    search_advance(rt_container_of(wait, struct kafka_search, counting));
}

static void search_advance(struct kafka_search *search) {
    if (can_read_uncached_topics(search) &&
        kafka_partition_count_await(&search->counting, search->server, search->lookup))
        return;
    if (search->lookup->lists && topic_list_await(search)) return;
    for (unsigned taken = 0; search->next < search->lookup->count; search->next++) {
        if (taken++ == KEYS_PER_TURN) return rt_timer_after(&search->next_turn, 0);
        if (search->read_count == READS_MAX || !next_key_find(search)) return;
    }
    if (!search->read_count) search_finish(search);
}

static void on_next_turn(struct rt_timer *timer) {
    search_advance(rt_container_of(timer, struct kafka_search, next_turn));
}

void kafka_lookup_start(struct kafka_server *server, struct kafka_lookup *lookup) {
    assert(!lookup->search);
    struct kafka_search *search = lookup->search = RT_NEW(struct kafka_search);
    search->lookup = lookup;
    search->server = server;
    search->keys = lookup->keys;
    search->counting.done = on_internal_partitions_counted;
    rt_list_init(&search->reads);
    if (lookup->lists) lookup->count = 0;
    lookup->is_list_undecided = lookup->lists;
    lookup->topics = rt_arena_zero(lookup->arena, lookup->count + 1, sizeof(*lookup->topics));
    broker_service_ref(server->service);
    broker_deadline_start(&search->deadline, server->service, LIMIT_MS, on_lookup_deadline);
    rt_timer_init(&search->next_turn, server->loop, on_next_turn, "kafka.lookup");
    rt_timer_after(&search->next_turn, 0);
}
