"""A Django site that queries its database before, under and after a lock. Django refuses queries while an event loop runs."""

import django.conf
import django.core.wsgi
import django.db
import django.http
import django.urls
import jobs
import loquet

django.conf.settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], DEBUG_PROPAGATE_EXCEPTIONS=True,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.sqlite3"}})
client = loquet.Client()
scheduler = jobs.Scheduler(client)


def query():
    with django.db.connection.cursor() as cursor:
        cursor.execute("select 1")


def view(request, key):
    scheduler.report()
    query()
    jobs.run(client, key, query)
    return django.http.HttpResponse()


urlpatterns = [django.urls.path("<key>", view)]
application = django.core.wsgi.get_wsgi_application()
