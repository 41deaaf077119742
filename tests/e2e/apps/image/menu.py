"""A Django site with production settings. It counts its answers and warnings in Redis.

A pod's own log would be gone after its eviction.
"""

import logging
import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from redis import Redis

COUNTS = Redis.from_url(os.environ.get("COUNTS", "redis://counts:80"))
settings.configure(
    ALLOWED_HOSTS=["menu.invalid"],
    MIDDLEWARE=[
        "menu.count_answers",
        "django.middleware.security.SecurityMiddleware",
        "django.middleware.common.CommonMiddleware",
    ],
    ROOT_URLCONF="menu",
    SECRET_KEY=os.urandom(16).hex(),
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
    SECURE_SSL_REDIRECT=True,
)
urlpatterns = [path(page, lambda _: HttpResponse("soup")) for page in ("", "today")]


def count_answers(get_response):
    def answer(request):
        response = get_response(request)
        COUNTS.hincrby("seen", str(response.status_code))
        return response

    return answer


class CountWarnings(logging.Handler):
    def emit(self, record):
        COUNTS.hincrby("seen", record.name)


application = get_wsgi_application()
logging.getLogger("django").addHandler(CountWarnings(logging.WARNING))
