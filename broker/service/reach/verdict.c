#include "broker/service/reach/verdict.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/mem.h"

// If fewer than 1/SERVING_PARTS of the brokers would be left to serve, cut links between brokers
// count as a general outage.
enum { SERVING_PARTS = 3 };

struct candidate {
    const struct reach_report *report;
    unsigned cut_links;  // in either direction
    unsigned accusers;   // brokers that cannot reach this one
    bool serves;
};

bool reach_report_has_problem(const struct reach_report *report) {
    return report->lacks_bookies || report->is_aside || json_array_size(report->unreachable);
}

static bool cannot_reach(const struct reach_report *from, const struct reach_report *to) {
    return from != to && rt_json_has_text(from->unreachable, to->id);
}

static bool is_link_broken(const struct reach_report *a, const struct reach_report *b) {
    return cannot_reach(a, b) || cannot_reach(b, a);
}

// Returns a negative number if `a` has the better claim to serve. A broker that serves comes before
// one that has stepped aside, so two brokers never swap their roles.
static int candidate_compare(const void *a, const void *b) {
    const struct candidate *x = a, *y = b;
    int order = x->report->lacks_bookies - y->report->lacks_bookies;
    if (!order) order = x->report->is_aside - y->report->is_aside;
    if (!order) order = (int)x->cut_links - (int)y->cut_links;
    if (!order) order = (int)x->accusers - (int)y->accusers;
    if (!order)
        order = (x->report->silent_bookies > y->report->silent_bookies) -
                (x->report->silent_bookies < y->report->silent_bookies);
    return order ? order : strcmp(x->report->id, y->report->id);
}

// The caller frees the result.
static struct candidate *candidates_rank(const struct reach_report *reports, size_t count) {
    struct candidate *ranked = rt_alloc_zero(count, sizeof(*ranked));
    for (size_t i = 0; i < count; i++) {
        ranked[i].report = &reports[i];
        for (size_t k = 0; k < count; k++) {
            ranked[i].cut_links += is_link_broken(&reports[i], &reports[k]);
            ranked[i].accusers += cannot_reach(&reports[k], &reports[i]);
        }
    }
    qsort(ranked, count, sizeof(*ranked), candidate_compare);
    return ranked;
}

// Returns whether `other` reaches more bookies. A bookie that neither reaches would stall the same
// topics at the other broker.
static bool reaches_more_bookies(const struct reach_report *other,
                                 const struct reach_report *report) {
    return !other->lacks_bookies &&
           (!other->silent_bookies || other->silent_bookies < report->silent_bookies);
}

// A broker serves if it reaches all serving brokers of a better rank. So the first always serves.
static enum reach_verdict candidate_judge(const struct candidate *ranked, size_t rank) {
    const struct reach_report *report = ranked[rank].report;
    if (report->lacks_bookies && reaches_more_bookies(ranked[0].report, report))
        return REACH_NO_BOOKIES;
    for (size_t i = 0; i < rank; i++) {
        if (ranked[i].serves && is_link_broken(ranked[i].report, report)) return REACH_NO_BROKERS;
    }
    return REACH_SERVES;
}

enum reach_verdict reach_verdict_of(const struct reach_report *reports, size_t count) {
    assert(count > 0);
    struct candidate *ranked = candidates_rank(reports, count);
    enum reach_verdict own = REACH_SERVES;
    bool has_successor = false;
    size_t serving = 0, with_bookies = 0;
    for (size_t rank = 0; rank < count; rank++) {
        enum reach_verdict verdict = candidate_judge(ranked, rank);
        ranked[rank].serves = verdict == REACH_SERVES;
        has_successor |= ranked[rank].serves && !ranked[rank].report->is_aside;
        serving += ranked[rank].serves;
        with_bookies += verdict != REACH_NO_BOOKIES;
        if (ranked[rank].report == reports) own = verdict;
    }
    rt_free(ranked);
    if (own == REACH_NO_BROKERS && serving * SERVING_PARTS < with_bookies) return REACH_SERVES;
    return has_successor ? own : REACH_SERVES;
}
