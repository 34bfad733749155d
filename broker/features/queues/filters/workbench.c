#include "broker/features/queues/filters/workbench.h"

#include <assert.h>

#include "broker/features/queues/filters/cut.h"

enum {
    OPENED_MAX = 8,
    SHARED_PLAIN_MAX = 1 << 20,  // a larger batch stays open only until the next one is opened
    TURN_WORK_MAX = 1 << 20,     // steps of filter.h; some milliseconds
    BYTES_PER_STEP = 8,          // of an entry that is opened
    VIEW_MASKS = 5,
    METADATA_ROOM = 1024  // clients accept frames of this much more than maxMessageSize
};

struct filter_workbench {
    struct filter_topic *topic;
    struct rt_task turn_ended;
    uint64_t work;
    bool wakes;
    struct filter_opened opened[OPENED_MAX], *last;
    uint64_t *masks;
    size_t masks_capacity;  // words
    struct rt_buf encoded;
    struct managed_entry cut;
    struct broker_entry_facts cut_facts;
    struct broker_batch_acks *lent[2];
};

// LIFE

static void opened_entry_clear(struct filter_opened *opened) {
    rt_slice_drop(&opened->payload);
    broker_entry_messages_fini(&opened->messages);
    *opened = (struct filter_opened){0};
}

static void on_turn_ended(struct rt_task *task) {
    struct filter_workbench *self = rt_container_of(task, struct filter_workbench, turn_ended);
    struct broker_topic *topic = self->topic->feature.topic;
    self->topic->workbench = NULL;
    if (self->wakes && topic->state == BROKER_TOPIC_READY) broker_topic_wake(topic);
    for (size_t i = 0; i < OPENED_MAX; i++) opened_entry_clear(&self->opened[i]);
    rt_slice_drop(&self->cut.payload);
    rt_buf_fini(&self->encoded);
    rt_free(self->masks);
    rt_free(self->lent[0]);
    rt_free(self->lent[1]);
    rt_free(self);
    broker_topic_drop(topic);
}

static struct filter_workbench *workbench_of(struct filter_topic *topic) {
    if (topic->workbench) return topic->workbench;
    struct filter_workbench *self = topic->workbench = RT_NEW(struct filter_workbench);
    self->topic = topic;
    self->last = self->opened;
    topic->turns++;
    broker_topic_hold(topic->feature.topic);
    rt_task_init(&self->turn_ended, on_turn_ended, "broker.filters");
    rt_defer(topic->feature.topic->loop, &self->turn_ended);
    return self;
}

void filter_topic_wake_later(struct filter_topic *topic) {
    workbench_of(topic)->wakes = true;
}

// Returns whether the topic's filters have used up this turn's work. Never true for a
// non-persistent topic, whose entries cannot wait.
static bool is_out_of_time(const struct filter_topic *topic) {
    return topic->workbench && topic->workbench->work > TURN_WORK_MAX &&
           topic->feature.topic->name.is_persistent;
}

bool filter_has_to_yield(struct filter_subscription *self, const struct managed_entry *entry) {
    bool yields = is_out_of_time(self->topic) && self->viewed_turn == self->topic->turns &&
                  self->viewed != entry->payload.data;
    if (yields) filter_topic_wake_later(self->topic);
    return yields;
}

// JUDGING

// Returns the decoded entry, from the cache if possible. The held reference keeps the payload's
// address from being reused for another entry. Single messages are too cheap to be worth caching,
// so they all use slot 0.
static const struct filter_opened *entry_open(struct filter_workbench *self,
                                              const struct broker_delivery *delivery) {
    const struct managed_entry *entry = delivery->entry;
    struct filter_opened *opened =
        &self->opened[delivery->facts->is_batch ? entry->ordinal % OPENED_MAX : 0];
    if (opened->payload.data == entry->payload.data && opened->payload.size == entry->payload.size)
        return opened;
    const struct broker_entry_messages *last = &self->last->messages;
    if (last->plain.capacity + last->converted.capacity > SHARED_PLAIN_MAX)
        opened_entry_clear(self->last);
    self->last = opened;
    rt_slice_drop(&opened->payload);
    opened->payload = rt_slice_hold(entry->payload);
    opened->producer = delivery->facts->producer;
    opened->key = (struct filter_entry_key){
        entry->position, entry->payload.size, delivery->facts->parts.checksum,
        self->topic->feature.topic->name.is_persistent ? 0 : ++self->topic->openings};
    opened->messages.count_max = FILTER_MESSAGES_MAX;
    rt_err err = broker_entry_messages_read(&opened->messages, rt_slice_bytes(entry->payload));
    assert(!err);  // its facts could be read
    size_t expanded = opened->messages.compression ? opened->messages.plain.size : 0;
    if (opened->messages.is_converted) expanded += opened->messages.converted.size;
    self->work += opened->messages.count + expanded / BYTES_PER_STEP;
    return opened;
}

static bool has_cached_filter_result(const struct filter_judge *judge,
                                     const struct filter_opened *opened) {
    return judge->count == opened->messages.count &&
           memcmp(&judge->judged, &opened->key, sizeof(opened->key)) == 0;
}

const uint64_t *filter_get_match_mask(struct filter_topic *topic, struct filter_judge *judge,
                                      const struct filter_opened *opened) {
    size_t words = filter_mask_words(opened->messages.count);
    if (has_cached_filter_result(judge, opened)) return judge->mask;
    if (words > judge->mask_capacity) {
        judge->mask = rt_realloc(judge->mask, words * sizeof(*judge->mask));
        judge->mask_capacity = words;
    }
    judge->judged = opened->key;
    judge->count = opened->messages.count;
    judge->has_failed = !filter_apply(&judge->filter, &opened->messages, opened->producer,
                                      judge->mask, &workbench_of(topic)->work);
    return judge->mask;
}

bool filter_evaluate_for_groups(struct filter_subscription *self,
                                const struct filter_opened *opened) {
    bool has_progress = false;
    for (struct filter_group *group = self->groups; group; group = group->hh.next) {
        if (has_cached_filter_result(&group->judge, opened)) continue;
        if (has_progress && is_out_of_time(self->topic)) {
            filter_topic_wake_later(self->topic);
            return false;
        }
        (void)filter_get_match_mask(self->topic, &group->judge, opened);
        has_progress = true;
    }
    return true;
}

void filter_judge_fini(struct filter_judge *judge) {
    rt_buf_fini(&judge->identity);
    filter_fini(&judge->filter);
    rt_free(judge->mask);
    *judge = (struct filter_judge){0};
}

bool filter_single_message_passes(struct filter_subscription *self,
                                  const struct broker_delivery *delivery) {
    const struct filter_opened *opened = entry_open(workbench_of(self->topic), delivery);
    self->viewed_turn = self->topic->turns;
    self->viewed = delivery->entry->payload.data;
    const uint64_t *mask = filter_get_match_mask(self->topic, &self->own, opened);
    return opened->messages.form != BROKER_ENTRY_SINGLE || *mask;
}

static void remaining_mask_copy(uint64_t *mask, const struct filter_view *view,
                                const struct broker_batch_acks *left) {
    if (left && view->opened->messages.form == BROKER_ENTRY_BATCH)
        filter_mask_copy(mask, view->count, left->words, left->word_count);
    else
        filter_mask_fill(mask, view->count);
}

struct filter_view filter_view_build(struct filter_subscription *self,
                                     const struct broker_delivery *delivery) {
    struct filter_workbench *workbench = workbench_of(self->topic);
    struct filter_view view = {.opened = entry_open(workbench, delivery)};
    uint64_t ordinal = delivery->entry->ordinal;
    self->viewed_turn = self->topic->turns;
    self->viewed = delivery->entry->payload.data;
    view.count = view.opened->messages.count;
    size_t words = filter_mask_words(view.count);
    if (VIEW_MASKS * words > workbench->masks_capacity) {
        workbench->masks_capacity = VIEW_MASKS * words;
        workbench->masks = rt_realloc(workbench->masks, VIEW_MASKS * words * sizeof(uint64_t));
    }
    view.unacked = workbench->masks;
    view.open = view.unacked + words;
    view.ready = view.open + words;
    view.layout = view.ready + words;
    view.other = view.layout + words;
    view.wanted = filter_get_match_mask(self->topic, &self->own, view.opened);
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    remaining_mask_copy(view.unacked, &view,
                        ordinal ? broker_acks_batch(acks, ordinal) : delivery->batch);
    remaining_mask_copy(view.ready, &view, delivery->batch);
    filter_mask_and(view.open, view.wanted, view.unacked, view.count);
    filter_mask_and(view.ready, view.ready, view.open, view.count);
    return view;
}

// CUTTING

// The broker's codec may compress worse than the producer's, so a cut batch can be larger than the
// stored one.
bool filter_view_cut(struct filter_topic *topic, const struct filter_view *view, bool pads,
                     struct broker_delivery *delivery) {
    struct filter_workbench *self = workbench_of(topic);
    struct rt_loop *loop = topic->feature.topic->loop;
    size_t size_max =
        topic->feature.topic->topics->spaces.settings.message_size_max + METADATA_ROOM;
    const struct broker_entry_messages *batch = &view->opened->messages;
    filter_mask_and(view->other, view->layout, view->unacked, view->count);
    if (pads ? filter_pad_batch(batch, view->other, &self->encoded)
             : filter_cut_batch(batch, view->layout, &self->encoded))
        return false;
    if (self->encoded.size > size_max && self->encoded.size > delivery->entry->payload.size)
        return false;
    self->work += self->encoded.size / BYTES_PER_STEP;
    rt_slice_drop(&self->cut.payload);
    self->cut = *delivery->entry;
    self->cut.payload = rt_slice_copy(rt_loop_slabs(loop), &rt_loop_machine(loop)->budget,
                                      rt_buf_bytes(&self->encoded));
    if (broker_entry_facts(rt_slice_bytes(self->cut.payload), &self->cut_facts)) return false;
    delivery->entry = &self->cut;
    delivery->facts = &self->cut_facts;
    return true;
}

const struct broker_batch_acks *filter_mask_as_batch_acks(struct filter_topic *topic, bool is_rest,
                                                          const uint64_t *mask, uint32_t count) {
    struct broker_batch_acks **lent = &workbench_of(topic)->lent[is_rest];
    size_t words = filter_mask_words(count);
    *lent = rt_realloc(*lent, sizeof(**lent) + words * sizeof(*mask));
    (*lent)->word_count = words;
    memcpy((*lent)->words, mask, words * sizeof(*mask));
    return *lent;
}
