// What a topic with the floor of a restore does when standby mode is turned on. See README.md.
// Each function is repeated until it returns NULL, and else returns what it waits for.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_OFFSETS_EQUAL_H
#define GEMINGA_BROKER_PARTS_OFFSETS_EQUAL_H

#include "broker/topic/topic.h"

// Before the mode is on, in which the floor may be ignored: moves the end behind the floor.
const char *broker_offsets_pass_floor(struct broker_topic *topic);
// Once the mode is on: moves the end of the other cluster up to that of this one.
const char *broker_offsets_tell_floor(struct broker_topic *topic);

#endif
