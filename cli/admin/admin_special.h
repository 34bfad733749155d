// Commands of `geminga admin` that are more than one request with a printed answer.
#ifndef GEMINGA_CLI_ADMIN_ADMIN_SPECIAL_H
#define GEMINGA_CLI_ADMIN_ADMIN_SPECIAL_H

#include "cli/admin/admin_session.h"
#include "cli/admin/admin_words.h"

// admin_messages.c: messages with their metadata and a hex dump
int admin_peek_messages(struct admin_session *session, struct admin_words *words);
int admin_examine_message(struct admin_session *session, struct admin_words *words);
int admin_message_by_id(struct admin_session *session, struct admin_words *words);

// admin_lookups.c, admin_deletions.c
int admin_list_bundle(struct admin_session *session, struct admin_words *words);
int admin_partitioned_lookup(struct admin_session *session, struct admin_words *words);
int admin_create_shadow_topic(struct admin_session *session, struct admin_words *words);
int admin_shadow_source(struct admin_session *session, struct admin_words *words);
int admin_extract_schema(struct admin_session *session, struct admin_words *words);
int admin_current_cluster(struct admin_session *session, struct admin_words *words);
int admin_delete_cluster(struct admin_session *session, struct admin_words *words);
int admin_delete_from_file(struct admin_session *session, struct admin_words *words);
int admin_delete_matching(struct admin_session *session, struct admin_words *words);

// admin_queue_settings.c
int admin_queue_list(struct admin_session *session, struct admin_words *words);
int admin_queue_show(struct admin_session *session, struct admin_words *words);
int admin_queue_set(struct admin_session *session, struct admin_words *words);
int admin_queue_remove(struct admin_session *session, struct admin_words *words);

// admin_trace.c
int admin_trace(struct admin_session *session, struct admin_words *words);

// admin_dead_letters.c
int admin_dead_letters_list(struct admin_session *session, struct admin_words *words);
int admin_dead_letters_send_back(struct admin_session *session, struct admin_words *words);

// admin_kafka.c
int admin_kafka_show(struct admin_session *session, struct admin_words *words);
int admin_kafka_reset(struct admin_session *session, struct admin_words *words);

// admin_mqtt.c
int admin_mqtt_sessions(struct admin_session *session, struct admin_words *words);
int admin_mqtt_retained(struct admin_session *session, struct admin_words *words);
int admin_mqtt_shards(struct admin_session *session, struct admin_words *words);
int admin_mqtt_why(struct admin_session *session, struct admin_words *words);
int admin_mqtt_list(struct admin_session *session, struct admin_words *words);

// admin_amqp.c
// Replaces a vhost in the argument `namespace` by its namespace, which is stored in `space`.
// Returns false after printing an error.
bool admin_amqp_vhost_resolve(struct admin_session *session, struct admin_words *words,
                              struct rt_buf *space);
// Prints the members `keys` of each object in columns, 7 at most. NULL ends both lists.
void admin_table_print(const char *const *headings, const char *const *keys, const json_t *rows);
int admin_amqp_list(struct admin_session *session, struct admin_words *words);
void admin_amqp_report_print(const json_t *report, bool is_dry);
int admin_amqp_import(struct admin_session *session, struct admin_words *words);

// admin_complete.c
void admin_complete(struct admin_session *session, const char *group, const char *name,
                    const char *word);

// admin_output.c
// Prints the last response as pulsar-admin does, if that is not JSON. Returns false if it is.
bool admin_answer_show_as(const struct admin_session *session, const char *group, const char *name);
// Like admin_answer_show_as, for `topics compaction-status` and `offload-status`. Sets the exit
// status.
bool admin_job_answer_show(const struct admin_session *session, const char *name,
                           struct admin_words *words, int *status);

// admin_offload_scan.c
int admin_scan_offloaded(struct admin_session *session, struct admin_words *words);

// admin_offload.c
// Fills in `before` from --size-threshold. Returns whether there is anything to offload; otherwise
// `status` is that of the command.
bool admin_offload_boundary_resolve(struct admin_session *session, struct admin_words *words,
                                    struct rt_buf *before, int *status);
// With --wait-complete: asks again while the answer says that the process is running.
bool admin_completion_await(struct admin_session *session, struct admin_words *words,
                            const char *path);

#endif
