"""Alembic's env.py, for replicas that all run `alembic upgrade head` when they start.

Give the client the key billing/migrate, and copy the locked block into your own env.py. Import your models above it, so that the
replicas load them at the same time. Do not also put `loquet run` with this key around `alembic`, which would then wait for itself.
Every command that connects to the database takes the lock, so `alembic current` and `alembic revision --autogenerate` need a Loquet
server too.

PostgreSQL commits the migrations together with Alembic's version row, so those of a killed replica are applied once or not at all. That
does not hold in an autocommit_block, or for MySQL's schema changes.
"""

# mypy: disable-error-code="import"

import loquet
import sqlalchemy
from alembic import context
from models import Base

url = context.config.get_main_option("sqlalchemy.url")

if context.is_offline_mode():  # `alembic upgrade --sql` only prints the statements
    context.configure(url=url, target_metadata=Base.metadata, literal_binds=True)
    with context.begin_transaction():
        context.run_migrations()
else:
    engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)
    # The wait must outlast your longest migration. Connect after it, so that waiting replicas use no connections.
    with loquet.Client() as client, client.lock("billing/migrate", wait=30 * 60) as lock, engine.connect() as connection:
        context.configure(connection=connection, target_metadata=Base.metadata)
        with context.begin_transaction():
            context.run_migrations()
            lock.check()  # rolls back if another replica may have taken over
