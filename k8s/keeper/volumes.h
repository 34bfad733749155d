// Sizes of volumes. The claims of a StatefulSet cannot be changed through it, only one by one, so
// the keeper enlarges them. It never makes one smaller.
#ifndef GEMINGA_K8S_KEEPER_VOLUMES_H
#define GEMINGA_K8S_KEEPER_VOLUMES_H

#include "k8s/keeper/objects.h"

// Bytes of an amount such as "50Gi", "1.5T" or "1e3"; 0: it cannot be read.
double keeper_amount(const char *text);

// The annotation geminga.io/volumes of a StatefulSet: sizes by the names of its claim templates. To
// be released by the caller; NULL: there is none.
json_t *keeper_sizes_read(const json_t *set_object);
// Returns the size that a claim is to get, or NULL: it is large enough, or of another set.
const char *keeper_claim_growth(const struct keeper_set *set, const json_t *sizes,
                                const json_t *claim);

#endif
