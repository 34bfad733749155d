// Collects this broker's facts about full memory, file descriptors, refused and dropped messages,
// and messages that wait for an operator. They go into its view (reachability.h), and
// broker/health/strain.c judges them.
//
// They come from the metrics that the alerts use. These are sampled every 5 s, so that a view can
// tell a peak from a lasting state, and a recent event from an old one.
//
// Loop: the broker's first, unless a function says otherwise.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_STRAIN_H
#define GEMINGA_BROKER_HTTP_CLUSTER_STRAIN_H

#include "broker/http/call/call.h"

void admin_strain_open(struct broker_admin *admin);
void admin_strain_close(struct broker_admin *admin);  // harmless if it is not open
void admin_strain_describe(const struct broker_admin *admin, json_t *view);
void admin_strain_add_topic(json_t *view, const struct broker_topic *topic);  // its loop

#endif
