// The names of mirrors (broker/topic/mirror.h), and how many a topic may have.
#ifndef GEMINGA_BROKER_MIRROR_NAMES_H
#define GEMINGA_BROKER_MIRROR_NAMES_H

#define BROKER_MIRROR_PREFIX "kafka."  // of the mirror of each group
// The mirror of the log start in a replicated topic (broker/service/mirrors/log_start.h).
#define BROKER_LOG_START_MIRROR "geminga.logStart"

enum { BROKER_MIRRORS_MAX = 1000 };  // a topic with this many subscriptions gets no further mirror

#endif
