"""A Celery application. As a program it is a worker: celery_app.py URL classic|quorum NAME"""

import sys
import time

from celery import Celery

PATIENCE_S = 60
SHORT_LIMITS = ("broker_connection_timeout", "worker_proc_alive_timeout", "event_queue_ttl", "control_queue_expires")


def make_app(url, queue_type):
    app = Celery(queue_type, broker=url, backend="rpc://")
    app.conf.update(task_default_queue=queue_type, task_default_queue_type=queue_type, task_acks_late=True,
                    broker_transport_options={"confirm_publish": True})
    app.conf.update(dict.fromkeys(SHORT_LIMITS, PATIENCE_S))  # A busy machine can exceed their defaults.
    if queue_type == "quorum":  # Celery delays tasks in the broker only behind a topic exchange
        app.conf.task_default_exchange_type = "topic"

    @app.task(name="divide", shared=False)
    def divide(dividend, divisor):
        return dividend / divisor

    @app.task(name="arrival", bind=True, shared=False)
    def arrival(task):
        return time.time(), task.request.delivery_info["exchange"]

    @app.task(name="retry_twice", bind=True, shared=False)
    def retry_twice(task):
        if task.request.retries < 2:
            raise task.retry(countdown=1)
        return task.request.retries

    return app


if __name__ == "__main__":
    make_app(*sys.argv[1:3]).worker_main(
        ["--quiet", "worker", "--concurrency=2", "--task-events", "--loglevel=critical", f"--hostname={sys.argv[3]}"])
