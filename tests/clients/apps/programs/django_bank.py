"""A Django site with ATOMIC_REQUESTS on PostgreSQL. The test writes the package `bank`, with a view of the manual."""

import importlib

import django.conf
import django.core.wsgi
import django.urls

django.conf.settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], INSTALLED_APPS=["bank"], DEBUG_PROPAGATE_EXCEPTIONS=True,
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "ATOMIC_REQUESTS": True}})
application = django.core.wsgi.get_wsgi_application()
deposit = importlib.import_module("bank.views").deposit
urlpatterns = [django.urls.path("deposit", deposit, {"account_id": 7, "amount": 1}),
               django.urls.path("accounts/<int:account_id>/deposit/<int:amount>", deposit),
               django.urls.path("nested", lambda request: deposit(request, 7, 1))]
