// Reads a plan as a failure prints it. Unlike its seed, the text outlasts changes of the tables.
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/scripts/script.h"

static unsigned index_of(const char *name, const char *const *names, unsigned count) {
    unsigned index = 0;
    while (index < count && strcmp(names[index], name) != 0) index++;
    return index;
}

static void features_read(struct plan *plan, char *list) {
    for (char *rest = NULL, *name; (name = strtok_r(list, ",", &rest)); list = NULL) {
        unsigned trait = index_of(name + 1, trait_names, TRAIT_COUNT), feature = 0;
        while (feature < FEATURES && strcmp(feature_rows[feature].name, name + 1) != 0) feature++;
        assert(trait < TRAIT_COUNT || feature < FEATURES);
        if (trait < TRAIT_COUNT) plan->traits |= 1U << trait;
        if (feature < FEATURES) plan->features |= WITH(feature);
    }
}

static unsigned number_behind(const char *text, const char *word) {
    const char *found = strstr(text, word);
    return found ? (unsigned)strtoul(found + strlen(word), NULL, 10) : 0;
}

static void step_read(struct plan *plan, const char *line) {
    char region[16], act[96], topic[32];
    if (sscanf(line, " %*[0-9]. %15[a-z]: %95[^(](%31[^,]", region, act, topic) != 3) return;
    act[strlen(act) - 1] = '\0';
    assert(plan->step_count < STEPS_MAX);
    plan->steps[plan->step_count++] = (struct step){
        .act = act_find(act),
        .region = index_of(region, region_names, REGIONS),
        .topic = index_of(topic, topic_names, TOPICS) % TOPICS,
        .number = number_behind(line, ", number "),
        .duration_ms = number_behind(line, "(for ") + number_behind(line, ", faults for "),
        .pause_ms = number_behind(line, ", wait ")};
}

void plan_read(struct plan *plan, FILE *text) {
    static const char features[] = "  features:";
    *plan = (struct plan){.seed = 0};
    for (char line[2048]; fgets(line, sizeof(line), text);) {
        line[strcspn(line, "\n")] = '\0';
        if (strstr(line, "seed ") == line)
            plan->seed = strtoull(line + strlen("seed "), NULL, 10);
        else if (strstr(line, features) == line)
            features_read(plan, line + strlen(features));
        else
            step_read(plan, line);
    }
}
