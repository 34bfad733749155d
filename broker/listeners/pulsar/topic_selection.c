#include "broker/listeners/pulsar/topic_selection.h"

#include "runtime/digest/crc32c.h"

// A pattern such as tenant/space/.*-(a|b)-.* takes about ten steps for each byte of a name.
enum { WORK_FREE = 10000000, WORK_PER_BYTE = 200, NAME_WORK = 16, BYTES_PER_WORK = 8 };

static struct broker_topic_names names_of(const struct topic_choice *choice) {
    return choice->snapshot ? choice->snapshot->names : (struct broker_topic_names){0};
}

static bool is_chosen(const struct topic_choice *choice, size_t at) {
    return choice->chosen[at / 8] >> at % 8 & 1;
}

static void choice_fini(struct topic_choice *choice) {
    broker_topic_snapshot_unref(choice->snapshot);
    rt_free(choice->chosen);
    *choice = (struct topic_choice){0};
}

// Moves `at` to the first name that is not less than this one. Returns whether it is this one.
static bool names_seek(struct broker_topic_names names, size_t *at, struct rt_bytes name) {
    while (*at < names.count && rt_bytes_compare(names.items[*at], name) < 0) ++*at;
    return *at < names.count && rt_bytes_equal(names.items[*at], name);
}

// SELECTING

void topic_selection_begin(struct topic_selection *selection,
                           struct broker_topic_snapshot *snapshot) {
    topic_selection_drop_previous(selection);
    *selection = (struct topic_selection){.pattern = selection->pattern,
                                          .hides = selection->hides,
                                          .before = selection->now,
                                          .now = {broker_topic_snapshot_ref(snapshot),
                                                  rt_alloc_zero(snapshot->names.count / 8 + 1, 1)}};
}

static enum rt_pattern_result topic_name_match_continue(struct topic_selection *self,
                                                        struct rt_bytes name, int64_t *work) {
    if (!self->is_matching && names_seek(names_of(&self->before), &self->before_at, name))
        return is_chosen(&self->before, self->before_at) ? RT_PATTERN_MATCHES : RT_PATTERN_DIFFERS;
    if (!self->is_matching && self->hides && self->hides(self, name)) return RT_PATTERN_DIFFERS;
    if (!self->pattern) return RT_PATTERN_MATCHES;
    if (!self->is_matching) {
        rt_pattern_begin(self->pattern, topic_name_for_pattern_match(name));
        self->bytes += name.size;
    }
    int64_t had = *work;
    enum rt_pattern_result result = rt_pattern_continue(self->pattern, work);
    self->work += (uint64_t)(had - *work);
    self->is_matching = result == RT_PATTERN_UNDECIDED;
    return result;
}

bool topic_selection_continue(struct topic_selection *selection, int64_t *work) {
    const struct broker_topic_names names = names_of(&selection->now);
    for (; *work > 0 && selection->at < names.count; selection->at++) {
        struct rt_bytes name = names.items[selection->at];
        enum rt_pattern_result result = topic_name_match_continue(selection, name, work);
        if (result == RT_PATTERN_UNDECIDED) return false;
        *work -= NAME_WORK + (int64_t)(name.size / BYTES_PER_WORK);
        if (result != RT_PATTERN_MATCHES) continue;
        selection->now.chosen[selection->at / 8] |= (uint8_t)(1u << selection->at % 8);
        if (selection->count++) selection->crc = rt_crc32c(selection->crc, RT_BYTES_LITERAL(","));
        selection->crc = rt_crc32c(selection->crc, name);
    }
    return selection->at == names.count;
}

bool topic_selection_is_costly(const struct topic_selection *selection) {
    return selection->work > WORK_FREE + WORK_PER_BYTE * selection->bytes;
}

// RESULTS

static struct broker_topic_names chosen_names_except(const struct topic_choice *choice,
                                                     struct broker_topic_names others,
                                                     struct rt_arena *arena) {
    const struct broker_topic_names names = names_of(choice);
    struct broker_topic_names left = {rt_arena_alloc(arena, names.count * sizeof(*left.items)), 0};
    for (size_t i = 0, other = 0; i < names.count; i++) {
        if (is_chosen(choice, i) && !names_seek(others, &other, names.items[i]))
            left.items[left.count++] = names.items[i];
    }
    return left;
}

struct broker_topic_names topic_selection_names(const struct topic_selection *selection,
                                                struct rt_arena *arena) {
    return chosen_names_except(&selection->now, (struct broker_topic_names){0}, arena);
}

struct broker_topic_names topic_selection_added(const struct topic_selection *selection,
                                                struct rt_arena *arena) {
    return chosen_names_except(&selection->now, names_of(&selection->before), arena);
}

struct broker_topic_names topic_selection_gone(const struct topic_selection *selection,
                                               struct rt_arena *arena) {
    return chosen_names_except(&selection->before, names_of(&selection->now), arena);
}

struct rt_bytes topic_selection_hash(const struct topic_selection *selection,
                                     struct rt_arena *arena) {
    return rt_bytes_of(rt_arena_print(arena, "%08x", __builtin_bswap32(selection->crc)));
}

void topic_selection_drop_previous(struct topic_selection *selection) {
    choice_fini(&selection->before);
}

void topic_selection_fini(struct topic_selection *selection) {
    choice_fini(&selection->before);
    choice_fini(&selection->now);
    rt_pattern_free(selection->pattern);
    *selection = (struct topic_selection){0};
}
