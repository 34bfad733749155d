#include "broker/features/features.h"

const struct broker_feature_kind *const broker_features[] = {
#define BROKER_FEATURE_ROW(name) &broker_feature_##name,
    BROKER_FEATURES(BROKER_FEATURE_ROW)
#undef BROKER_FEATURE_ROW
        NULL};
