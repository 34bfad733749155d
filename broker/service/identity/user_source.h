// Gives the users to standalone MQTT gateways (broker/auth/tables/user_mirror.h).
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_USER_SOURCE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_USER_SOURCE_H

struct broker_service;

// Called on every loop of the broker. The owner of any topic answers.
void broker_user_source_serve(struct broker_service *service);

#endif
