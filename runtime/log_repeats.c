#include "runtime/log_repeats.h"

#include <stdio.h>
#include <string.h>

#include "runtime/mem.h"

// Maximum distinct lines and log statements tracked in one window. Further ones are written
// uncounted.
enum { LINES_MAX = 256, STATEMENTS_MAX = 64, NAME_SIZE = 65 };

// The first line of a kind, and how many of that kind were written and held back.
struct tally {
    const void *statement;
    enum rt_log_level level;
    char node[NAME_SIZE], component[NAME_SIZE];
    char *message;
    size_t message_size;
    unsigned long long written, held_back;
};

struct tallies {
    struct tally *items;  // grows by one, since most windows have very few lines
    size_t count;
};

struct rt_log_repeats {
    struct tallies lines, statements;
};

struct rt_log_repeats *rt_log_repeats_new(void) {
    return RT_NEW(struct rt_log_repeats);
}

static void tallies_clear(struct tallies *tallies) {
    for (size_t i = 0; i < tallies->count; i++) rt_free(tallies->items[i].message);
    rt_free(tallies->items);
    *tallies = (struct tallies){0};
}

void rt_log_repeats_free(struct rt_log_repeats *repeats) {
    if (!repeats) return;
    tallies_clear(&repeats->lines);
    tallies_clear(&repeats->statements);
    rt_free(repeats);
}

// COUNTING

// With `line` NULL, finds the tally of the statement whatever its message is.
static struct tally *tally_find(const struct tallies *tallies, const void *statement,
                                const struct rt_log_line *line) {
    for (size_t i = 0; i < tallies->count; i++) {
        struct tally *tally = &tallies->items[i];
        if (tally->statement != statement) continue;
        if (!line || rt_bytes_equal(RT_BYTES(tally->message, tally->message_size), line->message))
            return tally;
    }
    return NULL;
}

static void tally_add(struct tallies *tallies, size_t max, const void *statement,
                      const struct rt_log_line *line) {
    if (tallies->count == max) return;
    tallies->items = rt_realloc(tallies->items, (tallies->count + 1) * sizeof(struct tally));
    struct tally *tally = &tallies->items[tallies->count++];
    *tally = (struct tally){.statement = statement,
                            .level = line->level,
                            .message = rt_alloc(line->message.size + 1),
                            .message_size = line->message.size,
                            .written = 1};
    memcpy(tally->message, line->message.data, line->message.size);
    snprintf(tally->node, sizeof(tally->node), "%s", line->node);
    snprintf(tally->component, sizeof(tally->component), "%s", line->component);
}

static bool repeat_count_and_admit(struct tally *tally, unsigned max) {
    bool is_written = tally->written < max;
    if (is_written)
        tally->written++;
    else
        tally->held_back++;
    return is_written;
}

bool rt_log_repeats_admit(struct rt_log_repeats *repeats, const struct rt_log_line *line,
                          const void *statement) {
    struct tally *same = tally_find(&repeats->lines, statement, line);
    if (same) return repeat_count_and_admit(same, RT_LOG_SAME_MAX);
    if (line->level == RT_LOG_WARN) {
        struct tally *similar = tally_find(&repeats->statements, statement, NULL);
        if (similar && !repeat_count_and_admit(similar, RT_LOG_SIMILAR_MAX)) return false;
        if (!similar) tally_add(&repeats->statements, STATEMENTS_MAX, statement, line);
    }
    tally_add(&repeats->lines, LINES_MAX, statement, line);
    return true;
}

// SUMMING UP

// Prints the count before the message, because a line that is too long is truncated.
static void suppressed_counts_log(struct tallies *tallies, const char *lead, uint64_t wall_ns,
                                  void (*write_line)(struct rt_log *log,
                                                     const struct rt_log_line *line),
                                  struct rt_log *log) {
    struct rt_buf message = {0};
    for (size_t i = 0; i < tallies->count; i++) {
        const struct tally *tally = &tallies->items[i];
        if (!tally->held_back) continue;
        rt_buf_clear(&message);
        rt_buf_print(&message, "%s count=%llu: ", lead, tally->held_back);
        rt_buf_append(&message, RT_BYTES(tally->message, tally->message_size));
        write_line(log, &(struct rt_log_line){.level = tally->level,
                                              .wall_ns = wall_ns,
                                              .node = tally->node,
                                              .component = tally->component,
                                              .message = rt_buf_bytes(&message)});
    }
    rt_buf_fini(&message);
    tallies_clear(tallies);
}

void rt_log_repeats_sum_up(struct rt_log_repeats *repeats, uint64_t wall_ns,
                           void (*write_line)(struct rt_log *log, const struct rt_log_line *line),
                           struct rt_log *log) {
    suppressed_counts_log(&repeats->lines, "line repeated", wall_ns, write_line, log);
    suppressed_counts_log(&repeats->statements, "similar lines suppressed", wall_ns, write_line,
                          log);
}
