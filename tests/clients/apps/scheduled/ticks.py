"""Stands in for Celery's crontab, which has no field for seconds."""

from celery.schedules import schedule


class Every(schedule):
    """Is due at each multiple of its seconds."""

    def is_due(self, last_run_at):
        now = self.now().timestamp()
        return now // self.seconds > last_run_at.timestamp() // self.seconds, -now % self.seconds
