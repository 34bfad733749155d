# The engine of one queue on virtual time, between a scripted vhost and scripted links.
gem_sim_test(amqp_queue SOURCES rig.c test_queue.c
    DEPENDS gem_broker_amqp gem_sim gem::jansson gem_proto gem_runtime)
