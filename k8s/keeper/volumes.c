#include "k8s/keeper/volumes.h"

#include <stdlib.h>
#include <string.h>

double keeper_amount(const char *text) {
    static const char units[] = "kMGTPE";
    char *end;
    double amount = strtod(text, &end), unit = 1;
    if (end == text || amount < 0) return 0;
    bool is_binary = end[0] && end[1] == 'i';
    const char *found = end[0] ? strchr(units, end[0] == 'K' ? 'k' : end[0]) : NULL;
    for (const char *at = units; found && at <= found; at++) unit *= is_binary ? 1024 : 1000;
    bool is_valid = !end[0] || (found && !end[is_binary ? 2 : 1]);
    return is_valid ? amount * unit : 0;
}

json_t *keeper_sizes_read(const json_t *set_object) {
    return json_loads(
        keeper_text(set_object, "metadata", "annotations", "geminga.io/volumes", NULL), 0, NULL);
}

// Claims are named TEMPLATE-SET-NUMBER.
static bool is_claim_of(const struct keeper_set *set, const char *claim, const char *template) {
    size_t size = strlen(template);
    return strncmp(claim, template, size) == 0 && claim[size] == '-' &&
           strncmp(claim + size + 1, set->name, strlen(set->name)) == 0 &&
           strrchr(claim, '-') == claim + size + 1 + strlen(set->name) &&
           keeper_number_of(set, claim) != KEEPER_NONE;
}

const char *keeper_claim_growth(const struct keeper_set *set, const json_t *sizes,
                                const json_t *claim) {
    const char *name = keeper_text(claim, "metadata", "name", NULL), *template;
    const char *now = keeper_text(claim, "spec", "resources", "requests", "storage", NULL);
    json_t *size;
    json_object_foreach((json_t *)sizes, template, size) {
        const char *wanted = json_string_value(size);
        if (!wanted || !is_claim_of(set, name, template)) continue;
        bool is_smaller = keeper_amount(now) > 0 && keeper_amount(wanted) > keeper_amount(now);
        return is_smaller ? wanted : NULL;
    }
    return NULL;
}
