// Lists the dead letters of a subscription, or sends them back to it. The letters are the backlog
// of a subscription of the dead-letter topic, the holder. Their properties say where they came
// from.
//
// A letter that is sent back becomes a new message of its topic, which all other subscriptions
// skip. The holder acknowledges the letter only after the receipt, and a call that follows a
// crash first completes the letters that were under way (mover_transfer.h). If the letter's
// subscription was deleted meanwhile, it is created again at the oldest message.
//
// Loop: that of the dead-letter topic.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_LETTERS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_LETTERS_H

#include "broker/topic/messages.h"
#include "broker/topic/topic.h"

// A dead letter, valid during `found`. A batch that was stored whole, or a chunked message, is one
// letter.
struct broker_letter {
    struct proto_ml_position position;
    const struct broker_entry_facts *facts;
    struct broker_entry_messages *messages;
    struct broker_properties properties;  // of its first message
    struct rt_bytes origin, subscription;  // where all its messages came from; empty: not known
};

// Owned by the caller, which holds the topic. Texts are borrowed until `done`.
struct broker_letters_call {
    struct broker_topic *topic;
    struct rt_bytes holder;
    // Selects the letters of this subscription of this topic, or of its partitions. If they are
    // sent back, the caller has checked that its client may produce there. Without a subscription,
    // a list has the holder's whole backlog.
    struct rt_bytes origin, subscription;
    // Required for sending back: the partitions that `origin` has now, or 0. It may have had
    // another number when a letter was made, if it was deleted and created again.
    uint32_t partitions;
    bool has_position;  // only the letter at `position`
    struct proto_ml_position position;
    uint64_t before_ms;  // only letters that were published before this time; 0: any
    // Called for each letter of a list, until it returns false. If NULL, the letters are sent back
    // instead.
    bool (*found)(struct broker_letters_call *call, const struct broker_letter *letter);
    // Called once, in a later turn. Fails with RT_ENOTFOUND if there is no holder, RT_EAGAIN if the
    // topic closes, and RT_EUNREACHABLE if the origin takes no letter. Letters may have been sent
    // back before an error.
    void (*done)(struct broker_letters_call *call, rt_err err);

    uint64_t count;    // results: letters that were sent back
    bool is_complete;  // false: a limit has ended the call, and there may be more letters
    struct rt_why why;
};
// Handles the letters that are there now, for about 20 s at most.
void broker_letters_start(struct broker_letters_call *call);

#endif
