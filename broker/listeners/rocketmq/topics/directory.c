// The lookups of one topic wait in one queue (struct line), and share its reads and its creation. A
// read answers only the lookups that began before it: a later lookup may know of a change that the
// read missed.
#include "broker/listeners/rocketmq/topics/directory.h"

#include <assert.h>
#include <stdio.h>

#include "broker/config/log_exemption.h"
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/topics/records.h"
#include "broker/records/partitions.h"

enum { LIMIT_MS = 10000, BORROWED_MS = 5000 };

struct directory {
    struct broker_service *service;
    struct broker_topic_cache cache;  // by "tenant/namespace", NUL, given name
    struct line *lines;               // uthash, likewise
    struct rt_buf key;
};

struct item {
    struct broker_cached_topic cached;
    struct rocketmq_topic topic;
    struct line *line;           // while it is read
    uint64_t borrowed_until_ns;  // 0: it was read here, and is watched
    struct rt_bytes key;
    uint8_t text[];  // the key and the full name
};

struct line {
    struct rocketmq_server *server;
    struct rt_list searches;
    struct rt_bytes key;
    struct rocketmq_topic topic;  // as the last read has found it
    // Searches are numbered, up to `last`. The last read began after search `read_for`, and the
    // last attempt to create the topic after `created_for`.
    uint64_t last, read_for, created_for;
    enum rocketmq_presence presence_if_missing;  // after that attempt, with its reason
    char why_missing[BROKER_MANAGE_WHY_SIZE];
    json_t *properties;       // of a topic that may need an exemption
    bool needs_no_exemption;  // by the last look, which holds for the next read
    struct broker_defaults_query defaults;
    struct broker_manage_request managing;
    struct broker_broadcast borrowing;
    struct rt_task start;
    struct rt_arena arena;
    UT_hash_handle hh;
};

struct rocketmq_search {
    struct rocketmq_lookup *lookup;
    struct rt_list link;
    struct rt_timer limit;
    uint64_t number;
};

static const char undecided[] = "The topic cannot be read from the metadata service now";

static struct directory *directory_of(const struct rocketmq_server *server) {
    return server->states[ROCKETMQ_TOPICS];
}

// Valid until the next call. The NUL keeps an illegal name from reaching another namespace.
static struct rt_bytes key_of(struct directory *directory, const char *space,
                              struct rt_bytes given) {
    rt_buf_clear(&directory->key);
    rt_buf_append(&directory->key, RT_BYTES(space, strlen(space) + 1));
    rt_buf_append(&directory->key, given);
    return rt_buf_bytes(&directory->key);
}

// THE CACHE

static const struct item *item_find(struct directory *directory, struct rt_bytes key) {
    struct broker_cached_topic *cached = broker_topic_cache_find(&directory->cache, key);
    return cached ? rt_container_of(cached, struct item, cached) : NULL;
}

static const struct rocketmq_topic *cached_find(struct directory *directory, struct rt_bytes key) {
    const struct item *item = item_find(directory, key);
    if (item && item->borrowed_until_ns &&
        (item->borrowed_until_ns < rt_loop_now(directory->service->loop) ||
         !broker_service_lacks_metadata(directory->service)))
        return NULL;
    return item ? &item->topic : NULL;
}

const struct rocketmq_topic *rocketmq_directory_peek(struct rocketmq_server *server,
                                                     const char *space, struct rt_bytes given) {
    struct directory *directory = directory_of(server);
    return cached_find(directory, key_of(directory, space, given));
}

void rocketmq_directory_forget(struct rocketmq_server *server, const char *space,
                               struct rt_bytes given) {
    struct directory *directory = directory_of(server);
    broker_topic_cache_forget(&directory->cache, key_of(directory, space, given));
}

static struct item *item_new(struct line *line) {
    const struct rt_bytes key = line->key, full = line->topic.name.full;
    const size_t given_size = line->topic.given.size;
    struct item *item = rt_alloc_zero(1, sizeof(*item) + key.size + full.size + 1);
    memcpy(item->text, key.data, key.size);
    memcpy(item->text + key.size, full.data, full.size);
    item->line = line;
    item->key = RT_BYTES(item->text, key.size);
    item->topic.given = RT_BYTES(item->text + key.size - given_size, given_size);
    const rt_err err =
        broker_name_parse(RT_BYTES(item->text + key.size, full.size), &item->topic.name);
    assert(!err);
    broker_cached_topic_init(&item->cached, &directory_of(line->server)->cache);
    return item;
}

static void item_free(struct broker_cached_topic *cached) {
    rt_free(rt_container_of(cached, struct item, cached));
}

// ENDING A LOOKUP

void rocketmq_lookup_abandon(struct rocketmq_lookup *lookup) {
    struct rocketmq_search *search = lookup->search;
    if (!search) return;
    lookup->search = NULL;
    rt_list_remove(&search->link);
    rt_timer_cancel(&search->limit);
    rt_free(search);
}

static void topic_assign(struct rocketmq_topic *to, struct rocketmq_topic from) {
    from.given = to->given;
    from.name = to->name;
    *to = from;
}

static void search_end(struct rocketmq_search *search) {
    struct rocketmq_lookup *lookup = search->lookup;
    rocketmq_lookup_abandon(lookup);
    lookup->done(lookup);
}

static void on_timeout(struct rt_timer *timer) {
    search_end(rt_container_of(timer, struct rocketmq_search, limit));
}

static void search_answer(struct rocketmq_search *search, const struct rocketmq_topic *topic) {
    struct rocketmq_lookup *lookup = search->lookup;
    topic_assign(&lookup->topic, *topic);
    if (topic->why) lookup->topic.why = rt_arena_text(lookup->arena, rt_bytes_of(topic->why));
    search_end(search);
}

// CHANGES

static void lookup_queue_advance(struct line *line);

static struct rocketmq_search *first_search(const struct line *line) {
    return rt_list_is_empty(&line->searches)
               ? NULL
               : rt_container_of(line->searches.next, struct rocketmq_search, link);
}

static void manage_start(struct line *line) {
    const struct rocketmq_search *search = first_search(line);
    const struct rocketmq_request *request = search ? search->lookup->request : NULL;
    struct broker_principal broker;
    broker_principal_init(&broker, line->server->service, NULL);
    broker_principal_assume_broker(&broker);
    broker_manage_start(&line->managing, request ? &request->conn->principal : &broker);
    broker_principal_fini(&broker);
}

// EXEMPTING. Before its first use, a topic of another protocol is exempted from Kafka's defaults
// that would shorten its retention. It is undecided until then.

static void retention_exemption_end(struct line *line, bool is_safe) {
    json_decref(line->properties);
    line->properties = NULL;
    line->needs_no_exemption = is_safe;
    if (is_safe) line->read_for = 0;
    lookup_queue_advance(line);
}

static void on_retention_exemption_stored(struct broker_manage_request *managing) {
    struct line *line = rt_container_of(managing, struct line, managing);
    const bool is_safe = !managing->result.error;
    broker_manage_fini(managing);
    *managing = (struct broker_manage_request){0};
    retention_exemption_end(line, is_safe);
}

static bool needs_retention_exemption(const struct line *line, const json_t *properties,
                                      struct broker_retention inherited) {
    return broker_log_needs_retention_exemption(
        properties, broker_survey_namespace_properties(line->server->service, &line->topic.name),
        inherited);
}

static void on_retention_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct line *line = rt_container_of(defaults, struct line, defaults);
    if (err || !needs_retention_exemption(line, line->properties, defaults->retention))
        return retention_exemption_end(line, !err);
    line->managing =
        (struct broker_manage_request){.action = BROKER_MANAGE_SET_PROPERTIES,
                                       .topic = line->topic.name.full,
                                       .value = json_pack("{s:s}", BROKER_LOG_EXEMPTION, "true"),
                                       .is_vouched = true,
                                       .done = on_retention_exemption_stored};
    manage_start(line);
}

// Returns false if the topic needs no exemption, whatever the retention of its namespace is.
static bool retention_exemption_start(struct line *line, json_t *properties) {
    const bool is_known = line->needs_no_exemption;
    line->needs_no_exemption = false;
    if (is_known || !needs_retention_exemption(line, properties, (struct broker_retention){-1, -1}))
        return false;
    line->properties = json_incref(properties);
    line->defaults = (struct broker_defaults_query){.done = on_retention_defaults_read};
    broker_survey_defaults(line->server->service, &line->topic.name, &line->defaults);
    return true;
}

// BORROWING a topic from the cache of another loop, while the metadata service is away. No watch
// drops the copy, so it lasts only a few seconds, and is not lent on.
//
//   request  the key of the cache
//   answer    be32 partitions or 0, be32 queues for reading and for writing, u8 permissions,
//             the id, a part with the type of messages. Empty: it is not cached.

void rocketmq_directory_visit(struct rocketmq_visit *visit) {
    const struct item *item = item_find(directory_of(visit->server), visit->query);
    if (!item || item->borrowed_until_ns || visit->answer.size) return rocketmq_visit_end(visit);
    const struct rocketmq_topic *topic = &item->topic;
    struct rt_writer writer = rt_writer_into(&visit->answer);
    rt_write_be32(&writer, topic->is_partitioned ? topic->partitions : 0);
    rt_write_be32(&writer, topic->read_queues);
    rt_write_be32(&writer, topic->write_queues);
    rt_write_u8(&writer, (uint8_t)topic->permissions);
    rt_write_bytes(&writer, RT_BYTES(topic->id, sizeof(topic->id)));
    broker_sized_write(&writer, rt_bytes_of(topic->message_type ? topic->message_type : ""));
    rocketmq_visit_end(visit);
}

static void on_peer_described_topic(struct broker_broadcast *borrowing, const char *why,
                                    struct rt_bytes answer) {
    struct line *line = rt_container_of(borrowing, struct line, borrowing);
    struct item *item = item_new(line);
    struct rocketmq_topic *topic = &item->topic;
    struct rt_reader reader = rt_reader_over(answer);
    const uint32_t partitions = rt_read_be32(&reader);
    topic->presence = ROCKETMQ_TOPIC_EXISTS;
    topic->is_partitioned = partitions > 0;
    topic->partitions = partitions ? partitions : 1;
    topic->read_queues = rt_read_be32(&reader);
    topic->write_queues = rt_read_be32(&reader);
    topic->permissions = rt_read_u8(&reader);
    rt_read_into(&reader, topic->id, sizeof(topic->id));
    topic->message_type = rocketmq_message_type_find(broker_sized_read(&reader));
    item->borrowed_until_ns = rt_loop_now(line->server->loop) + BORROWED_MS * RT_NS_PER_MS;
    if (why || rt_reader_failed(&reader) || partitions > BROKER_PARTITIONS_MAX ||
        topic->read_queues > topic->partitions || topic->write_queues > topic->partitions)
        broker_cached_topic_discard(&item->cached);
    else
        broker_topic_cache_add(&item->cached, item->key);
    lookup_queue_advance(line);
}

// READING

static void on_topic_record_read(struct broker_record_watch *watch, rt_err err,
                                 const struct broker_topic_record *record) {
    struct item *item = rt_container_of(watch, struct item, cached.watch);
    struct line *line = item->line;
    const struct rocketmq_search *first = first_search(line);
    const bool only_looks = !first || first->lookup->only_looks;
    if (!err && !only_looks && retention_exemption_start(line, record->properties))
        return broker_cached_topic_discard(&item->cached);
    if (err == RT_ENOTFOUND) {
        line->topic.presence = ROCKETMQ_TOPIC_ABSENT;
        line->topic.why = "The topic does not exist";
        broker_topic_cache_forget(item->cached.cache, line->key);
    }
    if (!err) {
        rocketmq_topic_describe(&item->topic, record);
        topic_assign(&line->topic, item->topic);
    }
    // A read-only lookup skips the exemption, so its result serves no other lookup.
    if (!err && first && only_looks && line->read_for > first->number)
        line->read_for = first->number;
    if (err || only_looks)
        broker_cached_topic_discard(&item->cached);
    else
        broker_topic_cache_add(&item->cached, item->key);
    lookup_queue_advance(line);
}

// Returns false if nothing can be read now.
static bool read_start(struct line *line) {
    struct rocketmq_server *server = line->server;
    line->read_for = line->last;
    topic_assign(&line->topic, (struct rocketmq_topic){.why = undecided});
    if (server->is_stopping) return false;
    if (broker_service_lacks_metadata(server->service)) {
        if (cached_find(directory_of(server), line->key)) return false;
        line->borrowing = (struct broker_broadcast){.done = on_peer_described_topic};
        rocketmq_fanout_start(server, &line->borrowing, ROCKETMQ_ASK_TOPIC, line->key);
        return true;
    }
    struct item *item = item_new(line);
    item->cached.watch.read = on_topic_record_read;
    item->cached.watch.awaits_space = true;
    broker_record_watch_start(&item->cached.watch, server->service, &item->topic.name);
    return true;
}

// CREATING

// The topic is read again also after a refusal, since another broker may have created it.
static void creation_end(struct line *line, enum rocketmq_presence if_missing, const char *why) {
    line->presence_if_missing = if_missing;
    snprintf(line->why_missing, sizeof(line->why_missing), "%s", why);
    broker_manage_fini(&line->managing);
    line->managing = (struct broker_manage_request){0};
    line->read_for = 0;
    lookup_queue_advance(line);
}

static void on_topic_created(struct broker_manage_request *creation) {
    struct line *line = rt_container_of(creation, struct line, managing);
    const struct rocketmq_search *search = first_search(line);
    const enum broker_manage_error error = creation->result.error;
    const char *why = error ? creation->result.why : NULL;
    if (error != BROKER_MANAGE_EXISTS && search && search->lookup->request)
        rocketmq_change_audit(search->lookup->request, "create on first use", "topic",
                              line->topic.given, why);
    const bool may_succeed =
        !error || error == BROKER_MANAGE_EXISTS || error >= BROKER_MANAGE_CONFLICT;
    creation_end(line, may_succeed ? ROCKETMQ_TOPIC_UNDECIDED : ROCKETMQ_TOPIC_ABSENT,
                 why ? why : "The topic is being deleted");
}

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct line *line = rt_container_of(defaults, struct line, defaults);
    const struct rocketmq_search *search = first_search(line);
    const struct rt_bytes given = line->topic.given;
    const bool is_of_group = rocketmq_group_of_topic(given).size > 0;
    if (err == RT_ENOTFOUND || (!err && defaults->is_deleted))
        return creation_end(line, ROCKETMQ_TOPIC_ABSENT, "The namespace does not exist");
    if (err || !search || !search->lookup->creates || line->server->is_stopping)
        return creation_end(line, ROCKETMQ_TOPIC_UNDECIDED, undecided);
    if (!defaults->creates_topics && !is_of_group)
        return creation_end(line, ROCKETMQ_TOPIC_ABSENT,
                            "The topic does not exist, and its namespace creates no topics on "
                            "first use");
    const bool has_one_queue =
        is_of_group || rt_bytes_equal(given, RT_BYTES_LITERAL(ROCKETMQ_TRACE_TOPIC));
    line->managing = rocketmq_topic_creation(
        line->server, &line->topic.name,
        has_one_queue ? 1 : rocketmq_initial_queue_count(defaults, search->lookup->creates));
    line->managing.done = on_topic_created;
    manage_start(line);
}

static bool needs_creation(const struct line *line, const struct rocketmq_search *search) {
    return line->topic.presence == ROCKETMQ_TOPIC_ABSENT && search->lookup->creates &&
           !rt_bytes_equal(line->topic.given, RT_BYTES_LITERAL(ROCKETMQ_TEMPLATE_TOPIC));
}

// LINES

static void lookup_queue_free(struct line *line) {
    struct broker_service *service = line->server->service;
    struct directory *directory = directory_of(line->server);
    assert(directory->lines);
    HASH_DELETE(hh, directory->lines, line);
    rt_arena_fini(&line->arena);
    rt_free(line);
    broker_service_unref(service);
}

// Runs when nothing of the line is under way.
static void lookup_queue_advance(struct line *line) {
    for (struct rocketmq_search *search; (search = first_search(line));) {
        const struct rocketmq_lookup *lookup = search->lookup;
        const struct rocketmq_topic *cached = cached_find(directory_of(line->server), line->key);
        if (cached && !lookup->is_fresh && cached->partitions >= lookup->partitions_min) {
            search_answer(search, cached);
        } else if (search->number > line->read_for) {
            if (read_start(line)) return;
        } else if (!needs_creation(line, search)) {
            search_answer(search, &line->topic);
        } else if (search->number <= line->created_for) {
            search_answer(search, &(struct rocketmq_topic){.presence = line->presence_if_missing,
                                                           .why = line->why_missing});
        } else {
            line->created_for = line->last;
            line->defaults = (struct broker_defaults_query){.done = on_namespace_defaults_read};
            return broker_survey_defaults(line->server->service, &line->topic.name,
                                          &line->defaults);
        }
    }
    lookup_queue_free(line);
}

static void on_lookup_queue_start(struct rt_task *task) {
    lookup_queue_advance(rt_container_of(task, struct line, start));
}

static struct line *lookup_queue_find(struct directory *directory, struct rt_bytes key) {
    struct line *line = NULL;
    HASH_FIND(hh, directory->lines, key.data, key.size, line);
    return line;
}

static struct line *lookup_queue_get(struct rocketmq_server *server,
                                     const struct rocketmq_lookup *lookup) {
    struct directory *directory = directory_of(server);
    const struct rt_bytes key = key_of(directory, lookup->space, lookup->given);
    struct line *line = lookup_queue_find(directory, key);
    if (line) return line;
    line = RT_NEW(struct line);
    line->server = server;
    line->key = rt_arena_copy(&line->arena, key);
    line->topic.given = rt_arena_copy(&line->arena, lookup->given);
    line->topic.name = lookup->topic.name;
    line->topic.name = rocketmq_queue_name(&line->topic, 0, &line->arena);  // a copy
    rt_list_init(&line->searches);
    HASH_ADD_KEYPTR(hh, directory->lines, line->key.data, line->key.size, line);
    broker_service_ref(server->service);
    rt_task_init(&line->start, on_lookup_queue_start, "rocketmq.lookup");
    rt_defer(server->loop, &line->start);
    return line;
}

bool rocketmq_directory_is_searching(struct rocketmq_server *server, const char *space,
                                     struct rt_bytes given) {
    struct directory *directory = directory_of(server);
    return directory->lines && lookup_queue_find(directory, key_of(directory, space, given));
}

void rocketmq_lookup_start(struct rocketmq_server *server, struct rocketmq_lookup *lookup) {
    assert(!lookup->search);
    struct rocketmq_search *search = lookup->search = RT_NEW(struct rocketmq_search);
    search->lookup = lookup;
    rt_list_init(&search->link);
    rt_timer_init(&search->limit, server->loop, on_timeout, "rocketmq.lookup_limit");
    lookup->topic = (struct rocketmq_topic){.why = undecided};
    if (!rocketmq_topic_resolve(lookup->space, lookup->given, lookup->arena, &lookup->topic.name)) {
        lookup->topic = (struct rocketmq_topic){.presence = ROCKETMQ_TOPIC_ILLEGAL,
                                                .why = rocketmq_illegal_topic};
        return rt_timer_after(&search->limit, 0);
    }
    lookup->topic.given = rt_arena_copy(lookup->arena, lookup->given);
    struct line *line = lookup_queue_get(server, lookup);
    search->number = ++line->last;
    rt_list_push_back(&line->searches, &search->link);
    rt_timer_after(&search->limit, LIMIT_MS * RT_NS_PER_MS);
}

// THE MODULE

void rocketmq_directory_open(struct rocketmq_server *server) {
    struct directory *directory = server->states[ROCKETMQ_TOPICS] = RT_NEW(struct directory);
    directory->service = server->service;
    broker_topic_cache_open(&directory->cache, server->service, item_free);
}

void rocketmq_directory_close(struct rocketmq_server *server) {
    broker_topic_cache_close(&directory_of(server)->cache);
}

void rocketmq_directory_destroy(struct rocketmq_server *server) {
    rt_buf_fini(&directory_of(server)->key);
}
