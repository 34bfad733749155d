// A namespace's registry keeps each shard's latest list of groups. A group exists while any list
// names it. The names of a group's subscriptions include its number, so a recreated group never
// inherits a backlog.
#include <stdlib.h>

#include "broker/listeners/mqtt/groups/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"

enum { VERSION_SIZE = 24 };  // bytes; versions of one shard's lists rise in the order of memcmp

struct entry {
    UT_hash_handle hh;
    uint64_t number;
    uint32_t lists;  // that have it
    bool is_marked;  // the list that is being replaced has it
    size_t size;
    uint8_t filter[];
};

struct shard_list {
    uint8_t version[VERSION_SIZE];
    struct entry **entries;
    size_t count;
    struct broker_remote_request *request;  // waits for its groups; NULL: none
    struct rt_buf answer;
    uint64_t highest;  // of the numbers in the answer
};

struct mqtt_registry {
    UT_hash_handle hh;
    struct mqtt_groups *groups;
    struct mqtt_feed *feed;
    struct rt_buf space;
    struct entry *entries;  // by filter
    size_t filter_bytes;
    uint64_t next_number;
    // Groups numbered below `ready_limit` have their subscriptions; below `awaited_limit`, once
    // `wait` completes.
    uint64_t ready_limit, awaited_limit;
    struct mqtt_feed_wait wait;
    struct shard_list lists[];
};

static struct mqtt_registry *registry_ensure(struct mqtt_groups *groups, struct rt_bytes space) {
    struct mqtt_registry *self = NULL;
    HASH_FIND(hh, groups->registries, space.data, space.size, self);
    if (self) return self;
    self = rt_alloc_zero(1, sizeof(*self) + groups->shard->count * sizeof(self->lists[0]));
    self->groups = groups;
    self->feed = mqtt_feed_ensure(groups->shard, space);
    rt_buf_append(&self->space, space);
    HASH_ADD_KEYPTR(hh, groups->registries, self->space.data, space.size, self);
    return self;
}

// LISTS

static struct entry *group_find_by_filter(const struct mqtt_registry *self,
                                          struct rt_bytes filter) {
    unsigned hash = mqtt_group_hash(self->groups, filter);
    struct entry *entry = NULL;
    HASH_FIND_BYHASHVALUE(hh, self->entries, filter.data, filter.size, hash, entry);
    return entry;
}

static struct entry *group_ensure_and_ref(struct mqtt_registry *self, struct rt_bytes filter,
                                          uint64_t number) {
    struct entry *entry = group_find_by_filter(self, filter);
    if (!entry) {
        unsigned hash = mqtt_group_hash(self->groups, filter);
        entry = rt_alloc_zero(1, sizeof(*entry) + filter.size);
        entry->number = number;
        entry->size = filter.size;
        memcpy(entry->filter, filter.data, filter.size);
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, self->entries, entry->filter, filter.size, hash, entry);
        self->filter_bytes += filter.size;
    }
    if (number >= self->next_number) self->next_number = number + 1;
    entry->lists++;
    return entry;
}

static void shard_group_list_clear(struct mqtt_registry *self, struct shard_list *list) {
    while (list->count) {
        struct entry *entry = list->entries[--list->count];
        entry->is_marked = false;
        if (--entry->lists) continue;
        self->filter_bytes -= entry->size;
        HASH_DEL(self->entries, entry);
        rt_free(entry);
    }
    rt_free((void *)list->entries);
    list->entries = NULL;
}

// A call and a record have the same form. Each item is a varint and a filter: in a call 1 for a new
// membership, in a record the group's number.
struct list_head {
    uint64_t shard;
    struct rt_bytes version;
    size_t count;
};

// Checks the whole list, and leaves the reader at its first item.
static bool group_list_check_and_read_head(const struct mqtt_shard *shard, struct rt_reader *r,
                                           struct list_head *head) {
    head->shard = rt_read_varint(r);
    head->version = rt_read_bytes(r, VERSION_SIZE);
    struct rt_reader items = *r;
    for (head->count = 0; rt_reader_left(&items); head->count++) {
        (void)rt_read_varint(&items);
        struct rt_bytes text = broker_sized_read(&items), name, filter;
        if (!text.size || text.size > MQTT_GROUP_FILTER_MAX || !proto_mqtt_filter_is_valid(text) ||
            !proto_mqtt_filter_split(text, &name, &filter) || !name.size)
            return false;
    }
    return rt_reader_done(&items) && head->shard < shard->count;
}

static void group_list_head_write(const struct mqtt_registry *self, struct rt_writer *w,
                                  uint64_t shard, const uint8_t *version) {
    broker_sized_write(w, rt_buf_bytes(&self->space));
    rt_write_varint(w, shard);
    rt_write_bytes(w, RT_BYTES(version, VERSION_SIZE));
}

// RECORDS

rt_err mqtt_registry_apply(struct mqtt_groups *groups, struct rt_bytes space, uint8_t type,
                           struct rt_reader *r) {
    struct mqtt_registry *self = registry_ensure(groups, space);
    struct list_head head;
    if (type == MQTT_GROUPS_NUMBERS) {
        self->next_number = rt_read_varint(r);
        self->ready_limit = rt_read_varint(r);
        return rt_reader_done(r) ? RT_OK : RT_ECORRUPT;
    }
    if (type != MQTT_GROUPS_LIST || !group_list_check_and_read_head(groups->shard, r, &head))
        return RT_ECORRUPT;
    struct shard_list *list = &self->lists[head.shard];
    shard_group_list_clear(self, list);
    memcpy(list->version, head.version.data, VERSION_SIZE);
    list->entries = (struct entry **)rt_alloc_zero(head.count + 1, sizeof(*list->entries));
    while (list->count < head.count) {
        uint64_t number = rt_read_varint(r);
        list->entries[list->count++] = group_ensure_and_ref(self, broker_sized_read(r), number);
    }
    return RT_OK;
}

static void group_numbers_record_write(const struct mqtt_registry *self, struct rt_writer *w,
                                       uint64_t ready_limit) {
    broker_sized_write(w, rt_buf_bytes(&self->space));
    rt_write_varint(w, self->next_number);
    rt_write_varint(w, ready_limit);
    mqtt_record_end(self->groups->shard);
}

static void group_list_checkpoint_write(const struct mqtt_registry *self, uint32_t index) {
    const struct shard_list *list = &self->lists[index];
    struct rt_writer *w = mqtt_image_begin(self->groups->shard, MQTT_PART_GROUPS, MQTT_GROUPS_LIST);
    group_list_head_write(self, w, index, list->version);
    for (size_t i = 0; i < list->count; i++) {
        rt_write_varint(w, list->entries[i]->number);
        broker_sized_write(w, RT_BYTES(list->entries[i]->filter, list->entries[i]->size));
    }
    mqtt_record_end(self->groups->shard);
}

void mqtt_registries_write_images(const struct mqtt_groups *groups) {
    for (const struct mqtt_registry *self = groups->registries; self; self = self->hh.next) {
        group_numbers_record_write(
            self, mqtt_image_begin(groups->shard, MQTT_PART_GROUPS, MQTT_GROUPS_NUMBERS),
            self->ready_limit);
        for (uint32_t i = 0; i < groups->shard->count; i++) {
            if (self->lists[i].entries) group_list_checkpoint_write(self, i);
        }
    }
}

// SUBSCRIPTIONS

static int dependent_compare(const void *a, const void *b) {
    const struct broker_dependent *left = a, *right = b;
    return (left->number > right->number) - (left->number < right->number);
}

// Lists the groups as dependents of the hold. A ready group must get all messages of a partition
// that appears later. Other groups start at the partition's end.
static void groups_list_as_dependents(void *context, struct rt_arena *arena,
                                      struct broker_hold_report *report) {
    const struct mqtt_registry *self = context;
    struct broker_dependent *all =
        rt_arena_zero(arena, HASH_COUNT(self->entries) + 1, sizeof(*all));
    size_t count = 0;
    for (const struct entry *entry = self->entries; entry; entry = entry->hh.next) {
        all[count] = mqtt_group_dependent(entry->number, RT_BYTES(entry->filter, entry->size));
        all[count++].starts_at_end = entry->number >= self->ready_limit;
    }
    qsort(all, count, sizeof(*all), dependent_compare);
    report->dependents = all;
    report->dependent_count = count;
    report->dependent_limit = self->next_number;
}

static void on_new_groups_ready(struct mqtt_feed_wait *wait);

static void requests_answer(struct mqtt_registry *self) {
    struct mqtt_shard *shard = self->groups->shard;
    for (uint32_t i = 0; i < shard->count; i++) {
        struct shard_list *list = &self->lists[i];
        if (!list->request || (list->highest && list->highest >= self->ready_limit)) continue;
        mqtt_shard_answer(shard, list->request, rt_buf_bytes(&list->answer));
        list->request = NULL;
        rt_buf_fini(&list->answer);
    }
    if (self->ready_limit >= self->next_number || self->awaited_limit > self->ready_limit) return;
    self->awaited_limit = self->next_number;
    mqtt_feed_barrier(self->feed, NULL, 0, &self->wait, on_new_groups_ready);
}

static void on_new_groups_ready(struct mqtt_feed_wait *wait) {
    struct mqtt_registry *self = rt_container_of(wait, struct mqtt_registry, wait);
    group_numbers_record_write(
        self, mqtt_record_begin(self->groups->shard, MQTT_PART_GROUPS, MQTT_GROUPS_NUMBERS),
        self->awaited_limit);
    requests_answer(self);
}

// CALLS

// The registry's totals, including the items of a list that have been read so far.
struct tally {
    size_t count, bytes;
    uint64_t next_number;
};

// Starts a tally that omits the groups found only in this list; the new list then keeps or ends
// them. Group numbers start at the current time, so that they are unique even after the shard's log
// was deleted.
static struct tally group_tally_without_list(const struct mqtt_registry *self,
                                             const struct shard_list *list) {
    struct tally tally = {HASH_COUNT(self->entries), self->filter_bytes, self->next_number};
    if (!tally.next_number) tally.next_number = mqtt_shard_wall_ms(self->groups->shard) + 1;
    for (size_t i = 0; i < list->count; i++) {
        list->entries[i]->is_marked = true;
        if (list->entries[i]->lists > 1) continue;
        tally.count--;
        tally.bytes -= list->entries[i]->size;
    }
    return tally;
}

// Returns 0 if the group is refused.
static uint64_t group_number_choose(const struct mqtt_registry *self, struct tally *tally,
                                    struct rt_bytes filter, bool is_new) {
    const struct mqtt_settings *settings = self->groups->shard->shards->server->settings;
    const struct entry *entry = group_find_by_filter(self, filter);
    if (entry && (entry->lists > 1 || !entry->is_marked)) return entry->number;
    if ((is_new && tally->count >= (size_t)settings->groups_max) ||
        tally->count >= BROKER_DEPENDENTS_MAX || tally->bytes + filter.size > MQTT_GROUPS_BYTES_MAX)
        return 0;
    tally->count++;
    tally->bytes += filter.size;
    return entry && !is_new ? entry->number : tally->next_number++;
}

static void shard_group_list_replace(struct mqtt_registry *self, const struct list_head *head,
                                     struct rt_reader *r) {
    struct mqtt_shard *shard = self->groups->shard;
    struct shard_list *list = &self->lists[head->shard];
    struct tally tally = group_tally_without_list(self, list);
    struct rt_writer answer = rt_writer_into(&list->answer);
    struct rt_writer *w = mqtt_record_begin(shard, MQTT_PART_GROUPS, MQTT_GROUPS_LIST);
    group_list_head_write(self, w, head->shard, head->version.data);
    rt_buf_clear(&list->answer);
    list->highest = 0;
    for (size_t i = 0; i < head->count; i++) {
        bool is_new = rt_read_varint(r);
        const struct rt_bytes filter = broker_sized_read(r);
        uint64_t number = group_number_choose(self, &tally, filter, is_new);
        rt_write_be64(&answer, number);
        if (!number) continue;
        if (number > list->highest) list->highest = number;
        rt_write_varint(w, number);
        broker_sized_write(w, filter);
    }
    mqtt_record_end(shard);
}

void mqtt_registries_serve(struct mqtt_groups *groups, struct broker_remote_request *request) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_ALLOWED,
                                                  "The list of groups is not understood"},
                                       late = {BROKER_REASON_NOT_READY,
                                               "The shard has sent a newer list of groups"};
    struct rt_reader r = rt_reader_over(request->bytes);
    const struct rt_bytes space = broker_sized_read(&r);
    struct list_head head;
    if (!group_list_check_and_read_head(groups->shard, &r, &head) ||
        !broker_namespace_is_valid(space) ||
        mqtt_registry_placement(space) % groups->shard->count != groups->shard->index)
        return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    struct mqtt_registry *self = registry_ensure(groups, space);
    struct shard_list *list = &self->lists[head.shard];
    if (memcmp(head.version.data, list->version, VERSION_SIZE) <= 0)
        return broker_remote_answer(request, &late, RT_BYTES(NULL, 0));
    if (list->request) broker_remote_answer(list->request, &late, RT_BYTES(NULL, 0));
    list->request = request;
    shard_group_list_replace(self, &head, &r);
    mqtt_feed_set_dependents(self->feed, groups_list_as_dependents, self);
    requests_answer(self);
}

// THE SHARD

void mqtt_registries_start(struct mqtt_groups *groups) {
    for (struct mqtt_registry *self = groups->registries; self; self = self->hh.next)
        mqtt_feed_set_dependents(self->feed, groups_list_as_dependents, self);
}

void mqtt_registries_free(struct mqtt_groups *groups) {
    struct mqtt_registry *self, *next;
    HASH_ITER (hh, groups->registries, self, next) {
        for (uint32_t i = 0; i < groups->shard->count; i++) {
            shard_group_list_clear(self, &self->lists[i]);
            rt_buf_fini(&self->lists[i].answer);
        }
        mqtt_feed_wait_abandon(&self->wait);
        HASH_DEL(groups->registries, self);
        rt_buf_fini(&self->space);
        rt_free(self);
    }
}
