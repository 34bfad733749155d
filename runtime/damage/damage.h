// Reports of damaged and lost data, and the bounded lists that hold them. Pure.
//
// A list is stored as lines of text:
//
//   report RUN NUMBER TIME KIND LEDGER FIRST LAST<tab>SERVER<tab>TEXT[<tab>TOPIC]
//   seen RUN NUMBER
//   omitted COUNT
//
// A reader skips each line that it cannot parse, so later releases can add kinds of lines.
#ifndef GEMINGA_RUNTIME_DAMAGE_DAMAGE_H
#define GEMINGA_RUNTIME_DAMAGE_DAMAGE_H

#include "runtime/bytes.h"

enum rt_damage_kind {
    RT_DAMAGE_REPAIRED,  // stored data was damaged or missing, and is whole again
    RT_DAMAGE_FOUND,     // stored data is damaged or in doubt; another replica may be intact
    RT_DAMAGE_LOST,      // no replica has the data any more
    RT_DAMAGE_KINDS
};
const char *rt_damage_kind_name(enum rt_damage_kind kind);  // "repaired", "found", "lost"

enum {
    RT_DAMAGE_UNKNOWN = -1,
    RT_DAMAGE_SERVER_SIZE = 128,
    RT_DAMAGE_TEXT_SIZE = 256,
    RT_DAMAGE_REPORTS_MAX = 128,
    RT_DAMAGE_RUNS_MAX = 512
};

// `first` and `last` are entry ids, both included. Each may be RT_DAMAGE_UNKNOWN.
struct rt_damage_entries {
    int64_t ledger, first, last;
};

struct rt_damage {
    int64_t run;     // a random number above 0, which identifies the process that reported
    int64_t number;  // of the report within the run, from 1
    int64_t time_ms;
    enum rt_damage_kind kind;
    struct rt_damage_entries entries;  // ledger RT_DAMAGE_UNKNOWN: the report names no ledger
    char server[RT_DAMAGE_SERVER_SIZE], text[RT_DAMAGE_TEXT_SIZE];  // without control characters
    char topic[RT_DAMAGE_TEXT_SIZE];  // of the ledger; empty until a broker has looked it up
};

// A zero-initialised list is empty. It has about 100 KiB, so it belongs on the heap.
struct rt_damage_list {
    struct rt_damage reports[RT_DAMAGE_REPORTS_MAX];  // oldest first
    unsigned count;
    int64_t omitted;  // reports for which there was no room
    // For each run, the number of the last report merged. It is kept after the report is removed,
    // so that a server cannot bring back an acknowledged report.
    struct rt_damage_seen {
        int64_t run, number;
    } seen[RT_DAMAGE_RUNS_MAX];
    unsigned seen_count;
};

// Fills a text of a report. Control characters and invalid UTF-8 become "?", and a long text is
// cut.
void rt_damage_text_set(char *field, size_t capacity, struct rt_bytes text);
// Whether two reports are equal apart from their time.
bool rt_damage_repeats(const struct rt_damage *a, const struct rt_damage *b);

// A full list omits its oldest report of the mildest kind, which may be the new one.
void rt_damage_list_add(struct rt_damage_list *list, const struct rt_damage *report);
void rt_damage_list_remove(struct rt_damage_list *list, unsigned index);
// Adds the reports among `lines` that the list has not seen. A report replaces one that it repeats,
// and a gap in the numbers of a run counts as omitted. Returns whether the list has changed.
bool rt_damage_list_merge(struct rt_damage_list *list, struct rt_bytes lines);

void rt_damage_list_print(const struct rt_damage_list *list, struct rt_buf *out);
// Replaces the content of the list.
void rt_damage_list_parse(struct rt_damage_list *list, struct rt_bytes lines);

#endif
