// The topics of a cluster or a namespace, or one topic, with the statistics of each partition.
#ifndef GEMINGA_CLI_TOPICS_SURVEY_H
#define GEMINGA_CLI_TOPICS_SURVEY_H

#include "cli/topics/view.h"

struct survey {
    const char *space;  // NULL: all namespaces
    const char *topic;  // a full name; NULL: all topics
    json_t *spaces;     // the namespaces whose topics are known, as keys
    // Topics by full name, each with `topic`, `isPartitioned`, `partitions` (null: unknown) and
    // `parts`. `parts` maps the full name of each partition ever used to its detailed row of
    // topic-summaries, or to null if that is unknown.
    json_t *topics;
};

// These return false after printing an error, and record in the view what is unknown. survey_list()
// leaves out all statistics. Call survey_fini() in any case.
bool survey_list(struct view *view, struct survey *survey);
bool survey_collect(struct view *view, struct survey *survey);
void survey_fini(struct survey *survey);

bool survey_topic_is_known(const json_t *topic);

#endif
