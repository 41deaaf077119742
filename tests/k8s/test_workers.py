"""What tells a worker from a server."""

import pytest

from chaosd.k8s.programs import JOB_RUNNERS
from chaosd.k8s.workers import find_job_runner, is_worker


def test_no_row_hides_another() -> None:
    assert tuple(find_job_runner(row.words.split()) for row in JOB_RUNNERS) == JOB_RUNNERS


@pytest.mark.parametrize(
    ("script", "name"),
    [
        ("celery -A web worker -Q beat", "Celery"),
        ("cd web && python -m celery --app shop.web worker", "Celery"),
        ("sh /srv/start_celery_receipts.sh", "Celery"),
        ("sh /srv/start_celery_beat.sh", "Celery beat"),
        ("celery -A shop worker \\\n -B", "Celery beat"),
        ("celery -b redis://queue worker --without-heartbeat", "Celery"),
        ("tini -- bundle exec sidekiq -q web", "Sidekiq"),
        ("php /var/www/artisan queue:work --tries=3", "Laravel's queue worker"),
        ("celery -A shop flower", None),
        ("uv run --frozen --no-dev celery -A shop worker", "Celery"),
        ("dumb-init --single-child celery worker", "Celery"),
        ("dramatiq web.tasks", "Dramatiq"),
        ("python manage.py rqworker web default", "RQ"),
        ("bundle exec resque-web", None),
        ("celery-exporter", None),
        ("celery -A shop worker & exec gunicorn shop.wsgi", None),
        ("sidekiq & bin/rails server", None),
        ("CELERY_BROKER=redis://celery ./shop --queue sidekiq --celery", None),
        ("# no celery here\necho waiting for celery; /opt/celery/shop", None),
        ("", None),
    ],
)
def test_a_command_shows_a_job_runner(script: str, name: str | None) -> None:
    runner = find_job_runner(["sh", "-c", script])
    assert (runner and runner.name) == name


@pytest.mark.parametrize(
    ("command", "ports", "expected"),
    [
        ("shop", [], True),
        ("shop", [["http-metrics"], ["", "health-check"]], True),
        ("shop", [["metrics"], ["http"]], False),
        ("shop", [[""]], False),
        ("shop", [["health-api"]], False),
        ("shop", [["order-status-https"]], False),
        ("sidekiq", [["http"]], True),
    ],
)
def test_a_worker_has_no_callers(command: str, ports: list[list[str]], expected: bool) -> None:
    assert is_worker([command], ports, is_called=False) is expected
    assert not is_worker([command], ports, is_called=True)
