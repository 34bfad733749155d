#include "runtime/text/pattern.h"

#include <string.h>

#include "runtime/mem.h"
#include "runtime/text/pattern_program.h"

// Patterns may come from clients, so matching must be fast for every pattern: its time is
// proportional to pattern size times text size. All possible positions in the pattern are followed
// at the same time (Thompson's algorithm) instead of by backtracking.

// MATCHING

// Steps where a match may continue, each at most once.
struct places {
    uint16_t *steps;
    size_t count;
};

struct matching {
    const struct step *steps;
    struct places places[2];
    uint64_t *seen;  // the round in which a step was last added
    uint16_t *stack;
    uint64_t round;
    uint64_t work;         // steps and ranges that were looked at, since it was last taken
    struct rt_bytes rest;  // of the text
    unsigned now;          // index of the places at the beginning of `rest`
    uint32_t facts;        // the bits AT_... of the present position
};

// `seen` needs one item for each step of the pattern, and `lists` four.
static void matching_init(struct matching *m, const struct rt_pattern *pattern, uint64_t *seen,
                          uint16_t *lists) {
    size_t count = pattern->step_count;
    memset(seen, 0, count * sizeof(*seen));
    *m = (struct matching){.steps = pattern->steps, .seen = seen};
    m->places[0].steps = lists;
    m->places[1].steps = lists + count;
    m->stack = lists + 2 * count;  // has room for twice as many
}

static struct matching *matching_new(const struct rt_pattern *pattern) {
    struct matching *m = rt_alloc(sizeof(*m) + pattern->step_count * (sizeof(uint64_t) + 8));
    uint64_t *seen = (uint64_t *)(m + 1);
    matching_init(m, pattern, seen, (uint16_t *)(seen + pattern->step_count));
    return m;
}

// Adds a step, or the steps that can be reached from it without reading a character.
static void reachable_steps_add(struct matching *m, struct places *places, size_t first) {
    size_t depth = 0;
    m->stack[depth++] = (uint16_t)first;
    while (depth) {
        size_t at = m->stack[--depth];
        const struct step *step = &m->steps[at];
        m->work++;
        if (m->seen[at] == m->round) continue;
        m->seen[at] = m->round;
        bool leads_on = step->kind == STEP_FORK || step->kind == STEP_JUMP;
        bool passes =
            step->kind == STEP_ASSERT && ((m->facts & (uint32_t)step->x) != 0) == (step->y != 0);
        if (leads_on) m->stack[depth++] = (uint16_t)((int32_t)at + step->x);
        if (step->kind == STEP_FORK) m->stack[depth++] = (uint16_t)((int32_t)at + step->y);
        if (passes) m->stack[depth++] = (uint16_t)(at + 1);
        if (step->kind == STEP_RANGES || step->kind == STEP_OTHERS || step->kind == STEP_MATCH)
            places->steps[places->count++] = (uint16_t)at;
    }
}

static void step_set_begin(struct matching *m, struct places *places, uint32_t facts) {
    m->round++;
    m->facts = facts;
    places->count = 0;
}

static bool step_accepts(const struct rt_pattern *pattern, const struct step *step,
                         uint32_t character) {
    if (step->kind == STEP_MATCH) return false;
    for (int32_t i = step->x; i < step->x + step->y; i++) {
        if (character >= pattern->ranges[i].first && character <= pattern->ranges[i].last)
            return step->kind == STEP_RANGES;
    }
    return step->kind == STEP_OTHERS;
}

static void matching_begin(struct matching *m, struct rt_bytes name) {
    m->rest = name;
    step_set_begin(m, &m->places[m->now], name.size ? AT_BEGIN : AT_BEGIN | AT_END);
    reachable_steps_add(m, &m->places[m->now], 0);
}

// `facts` are the AT_* bits of the position after the character.
static void character_match(const struct rt_pattern *pattern, struct matching *m,
                            uint32_t character, uint32_t facts) {
    const struct places *now = &m->places[m->now];
    struct places *next = &m->places[m->now ^= 1];
    step_set_begin(m, next, facts);
    for (size_t i = 0; i < now->count; i++) {
        size_t at = now->steps[i];
        m->work += 1 + (uint64_t)pattern->steps[at].y;
        if (step_accepts(pattern, &pattern->steps[at], character))
            reachable_steps_add(m, next, at + 1);
    }
}

static enum rt_pattern_result matching_continue(struct matching *m,
                                                const struct rt_pattern *pattern, int64_t *work) {
    while (m->rest.size && m->places[m->now].count && (int64_t)m->work < *work) {
        const uint32_t character = char_read(pattern, &m->rest);
        character_match(pattern, m, character, m->rest.size ? 0 : AT_END);
    }
    const struct places *now = &m->places[m->now];
    *work -= (int64_t)m->work;
    m->work = 0;
    if (m->rest.size) return now->count ? RT_PATTERN_UNDECIDED : RT_PATTERN_DIFFERS;
    for (size_t i = 0; i < now->count; i++) {
        if (pattern->steps[now->steps[i]].kind == STEP_MATCH) return RT_PATTERN_MATCHES;
    }
    return RT_PATTERN_DIFFERS;
}

void rt_pattern_begin(const struct rt_pattern *pattern, struct rt_bytes name) {
    matching_begin(pattern->matching, name);
}

enum rt_pattern_result rt_pattern_continue(const struct rt_pattern *pattern, int64_t *work) {
    return matching_continue(pattern->matching, pattern, work);
}

static bool whole_text_matches(const struct rt_pattern *pattern, struct rt_bytes name) {
    uint64_t seen[STEPS_MAX + 1];
    uint16_t lists[4 * (STEPS_MAX + 1)];
    int64_t work = INT64_MAX;
    struct matching m;
    matching_init(&m, pattern, seen, lists);
    matching_begin(&m, name);
    return matching_continue(&m, pattern, &work) == RT_PATTERN_MATCHES;
}

// SEARCHING. A match may begin at each position. So one pass finds all positions at which a
// lookbehind holds, and one pass from the end does the same for a lookahead.

// Returns the character after `*at`, or for a backward program the one before it, and moves past
// it.
static uint32_t char_next(const struct rt_pattern *pattern, struct rt_bytes name, size_t *at) {
    if (!pattern->is_backward) {
        struct rt_bytes rest = rt_bytes_skip(name, *at);
        const uint32_t found = char_read(pattern, &rest);
        *at = name.size - rest.size;
        return found;
    }
    for (size_t size = 2; !pattern->is_pcre && size <= RT_UTF8_SIZE_MAX && size <= *at; size++) {
        uint32_t found;
        if (rt_utf8_decode(RT_BYTES(name.data + *at - size, size), &found) != size) continue;
        *at -= size;
        return found;
    }
    return name.data[--*at];
}

static bool is_in_word(struct rt_bytes name, size_t at) {
    return at < name.size && (is_alphanumeric(name.data[at]) || name.data[at] == '_');
}

static uint32_t anchor_flags_at(const struct rt_pattern *pattern, struct rt_bytes name, size_t at) {
    uint32_t facts = at ? 0 : AT_BEGIN;
    if (at == name.size) facts |= AT_END | AT_VERY_END;
    if (pattern->is_pcre && at + 1 == name.size && name.data[at] == '\n') facts |= AT_END;
    if ((at && is_in_word(name, at - 1)) != is_in_word(name, at)) facts |= AT_BOUNDARY;
    return facts;
}

// Sets `bit` in `facts` (the AT_* bits of each position) wherever a match ends. If `bit` is 0,
// returns true at the first match.
static bool match_ends_scan(const struct rt_pattern *pattern, struct rt_bytes name, uint32_t *facts,
                            uint32_t bit) {
    uint64_t seen[STEPS_MAX + 1];
    uint16_t lists[4 * (STEPS_MAX + 1)];
    size_t at = pattern->is_backward ? name.size : 0;
    const size_t end = name.size - at;
    struct matching m;
    matching_init(&m, pattern, seen, lists);
    step_set_begin(&m, &m.places[m.now], facts[at]);
    for (;;) {
        reachable_steps_add(&m, &m.places[m.now], 0);
        if (seen[pattern->step_count - 1] == m.round) {
            if (!bit) return true;
            facts[at] |= bit;
        }
        if (at == end) return false;
        const uint32_t character = char_next(pattern, name, &at);
        character_match(pattern, &m, character, facts[at]);
    }
}

bool rt_pattern_matches(const struct rt_pattern *pattern, struct rt_bytes name) {
    if (!pattern->is_search) return whole_text_matches(pattern, name);
    uint32_t *facts = rt_alloc((name.size + 1) * sizeof(*facts));
    for (size_t at = 0; at <= name.size; at++) facts[at] = anchor_flags_at(pattern, name, at);
    for (size_t n = 0; n < pattern->lookaround_count; n++)
        match_ends_scan(pattern->lookarounds[n], name, facts, (uint32_t)AT_LOOKAROUND << n);
    const bool matches = match_ends_scan(pattern, name, facts, 0);
    rt_free(facts);
    return matches;
}

// LIFE

rt_err rt_pattern_open(const char *text, struct rt_pattern **opened, struct rt_why *why) {
    const char *fault;
    struct rt_pattern *pattern = rt_pattern_compile(rt_bytes_of(text), false, false, &fault);
    if (!pattern) return rt_why_set(why, RT_EINVAL, "the expression '%s': %s", text, fault);
    pattern->matching = matching_new(pattern);
    *opened = pattern;
    return RT_OK;
}

static struct rt_pattern *search_new(struct rt_bytes text, bool is_pcre, struct rt_why *why) {
    if (text.size > RT_SEARCH_SIZE_MAX || (text.size && memchr(text.data, 0, text.size))) {
        rt_why_write(why, "it has a NUL or more than %d bytes", RT_SEARCH_SIZE_MAX);
        return NULL;
    }
    const char *fault;
    struct rt_pattern *pattern = rt_pattern_compile(text, true, is_pcre, &fault);
    if (!pattern) rt_why_write(why, "%s", fault);
    return pattern;
}

struct rt_pattern *rt_search_new(struct rt_bytes text, struct rt_why *why) {
    return search_new(text, false, why);
}

struct rt_pattern *rt_search_new_pcre(struct rt_bytes text, struct rt_why *why) {
    return search_new(text, true, why);
}

size_t rt_pattern_size(const struct rt_pattern *pattern) {
    size_t size = sizeof(*pattern) + sizeof(struct matching) +
                  pattern->range_count * sizeof(struct range) +
                  pattern->step_count * (sizeof(struct step) + sizeof(uint64_t) + 8);
    for (size_t n = 0; n < pattern->lookaround_count; n++)
        size += rt_pattern_size(pattern->lookarounds[n]);
    return size;
}

size_t rt_pattern_repeated_bytes(const struct rt_pattern *pattern) {
    return pattern->repeated_bytes;
}
