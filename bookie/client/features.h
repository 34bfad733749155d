// What registered bookies announce that they can do (proto/bookkeeper/features.h).
#ifndef GEMINGA_BOOKIE_CLIENT_FEATURES_H
#define GEMINGA_BOOKIE_CLIENT_FEATURES_H

#include "bookie/client/registry.h"

// `registration` is one that the registry has returned in this turn.
bool bookie_lists_entries(const struct bookie_registration *registration);

#endif
