// Names of what the standby namespaces of Geminga 0.4 may have left in a cluster.
#ifndef GEMINGA_BROKER_NAMES_FORMER_STANDBY_H
#define GEMINGA_BROKER_NAMES_FORMER_STANDBY_H

#define BROKER_STANDBY_PATH "/admin/standby"  // followed by /TENANT/NAMESPACE
// The suffix of the topic that keeps the messages which a formerly active cluster had not yet sent.
#define BROKER_UNSENT_SUFFIX "-unsent"
// The subscription that keeps such messages in their own topic if the -unsent topic lacks them.
// Neither the subscription nor the messages expire.
#define BROKER_UNSENT_SUBSCRIPTION "standby-unsent"

#endif
