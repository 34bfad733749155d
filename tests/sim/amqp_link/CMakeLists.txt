# Links to a scripted queue that moves between two brokers, with calls that are delayed and lost.
gem_sim_test(amqp_link SOURCES brokers.c test_link.c
    DEPENDS gem_broker_amqp gem_sim gem::jansson gem_proto gem_runtime)
