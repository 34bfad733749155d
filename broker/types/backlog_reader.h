// A consumer property whose value names a subscription. A reader with it gets only the entries that
// were in that subscription's backlog when the reader connected. A partly acknowledged batch comes
// whole.
#ifndef GEMINGA_BROKER_TYPES_BACKLOG_READER_H
#define GEMINGA_BROKER_TYPES_BACKLOG_READER_H

#define BROKER_BACKLOG_OF_PROPERTY "geminga.backlogOf"

#endif
