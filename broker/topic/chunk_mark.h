// Whether a topic may have chunks. A cumulative acknowledgement on any other topic need not look at
// the entries that it covers (chunk_index.h).
//
// The MARK is the topic's property `geminga.chunks`. The first chunk is stored only after the mark.
// Brokers before 0.5 and Apache's write no mark, so it is also written when dispatch finds a chunk.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_CHUNK_MARK_H
#define GEMINGA_BROKER_TOPIC_CHUNK_MARK_H

struct broker_topic;

bool broker_topic_has_chunks(const struct broker_topic *topic);
// Returns whether the mark is stored. If not, stores it and then calls broker_topic_resume.
bool broker_topic_mark_chunks(struct broker_topic *topic);

#endif
