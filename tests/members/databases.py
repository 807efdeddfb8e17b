"""The databases that shops run the recipes on: SQLite, and Debian's PostgreSQL and MariaDB with their default settings.

The servers keep their data in a temporary folder, and listen only on a Unix socket there.
"""

import os
import shutil
import signal
import sqlite3
import subprocess
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pymysql
import pytest

from local.machine import packages
from tests.members.cluster import wait_until
from tools import locks
from tools.folders import cache_root


class SQLite:
    """SQLite, on which the recipe runs unchanged."""

    name, driver = "SQLite", sqlite3

    def clear(self):
        Path("shop.db").unlink(missing_ok=True)

    @contextmanager
    def constrained(self, constraint):
        """Give the table a further constraint during the block. SQLite can only do that by copying the table."""
        copy = "ALTER TABLE orders RENAME TO old; {}; INSERT INTO orders SELECT * FROM old; DROP TABLE old"
        with closing(sqlite3.connect("shop.db")) as database:
            [[definition]] = database.execute("SELECT sql FROM sqlite_master WHERE name = 'orders'")
            database.executescript(copy.format(f"{definition[:-1]}, CONSTRAINT own_rule {constraint})"))
            yield
            database.executescript(copy.format(definition))

    def analyze(self):
        with closing(sqlite3.connect("shop.db")) as database:
            database.execute("ANALYZE")

    def work_for(self, statement, values):
        """Return the number of steps in SQLite's virtual machine, which takes at least one for each row."""
        steps = []
        with closing(sqlite3.connect("shop.db")) as database:  # it rolls back
            database.execute("SELECT 1 FROM orders LIMIT 0")  # loads the schema and the statistics, which takes steps
            database.set_progress_handler(lambda: steps.append(1), 1)
            database.execute(statement, values).fetchall()
        return len(steps)


class Server:
    """A database server. Subclasses define `driver`, `connect`, `analyze`, and `work_for`, which changes no data."""

    def __init__(self, folder):
        self.folder = folder

    def execute(self, statement):
        with self.connect() as database, database.cursor() as cursor:
            cursor.execute(statement)
            database.commit()

    def clear(self):
        self.execute("DROP TABLE IF EXISTS orders")

    @contextmanager
    def constrained(self, constraint):
        self.execute(f"ALTER TABLE orders ADD CONSTRAINT own_rule {constraint}")
        yield
        self.execute("ALTER TABLE orders DROP CONSTRAINT own_rule")

    def is_ready(self):
        with suppress(self.driver.OperationalError):
            self.execute("SELECT 1")
            return True
        return False


class PostgreSQL(Server):
    name = "PostgreSQL"

    @property
    def driver(self):
        import psycopg  # imported lazily, because it needs the libpq that comes with the server

        return psycopg

    def connect(self):
        return self.driver.connect(host=str(self.folder), port=5432, user="shop", dbname="postgres")

    def analyze(self):
        self.execute("ANALYZE orders")

    def work_for(self, statement, values):
        """Return the number of rows that the steps of the plan have read."""

        def rows(step):
            own = (step["Actual Rows"] + step.get("Rows Removed by Filter", 0)) * step["Actual Loops"]
            return own + sum(map(rows, step.get("Plans", [])))

        with closing(self.connect()) as database:  # it rolls back
            explain = f"EXPLAIN (ANALYZE, FORMAT JSON) {statement.replace('?', '%s')}"
            [[[result]]] = database.execute(explain, values).fetchall()
        return rows(result["Plan"])


class MariaDB(Server):
    name, driver = "MariaDB", pymysql

    def connect(self):
        socket = f"{self.folder}/socket"
        return pymysql.connect(unix_socket=socket, user="root", database="test", ssl_disabled=True)

    def analyze(self):
        self.execute("ANALYZE TABLE orders")

    def work_for(self, statement, values):
        """Return the number of rows and index entries that the storage engine has read."""
        with self.connect() as database, database.cursor() as cursor:  # it rolls back
            cursor.execute(statement.replace("?", "%s"), values)
            cursor.execute("SHOW SESSION STATUS WHERE variable_name RLIKE '^Handler_(read|icp_attempts)'")
            return sum(int(count) for _, count in cursor.fetchall())


@contextmanager
def running_sqlite():
    yield SQLite()


@contextmanager
def running_postgresql():
    _install({_postgresql_program("initdb"): "postgresql", "pg_ctlcluster": "postgresql-common"})
    with _folder_of("postgres") as (folder, options):
        initialize = [_postgresql_program("initdb"), "--username=shop", "--locale=C.UTF-8", "--no-sync", "data"]
        subprocess.run(initialize, check=True, **options)
        command = [_postgresql_program("postgres"), "-D", "data", "-k", folder, "-h", "", "-p", "5432"]
        with _running(command, options, PostgreSQL(folder)) as server:
            yield server


@contextmanager
def running_mariadb():
    _install({"/usr/sbin/mariadbd": "mariadb-server"})
    with _folder_of("mysql") as (folder, options):
        files = [f"--datadir={folder}/data", f"--socket={folder}/socket", f"--pid-file={folder}/pid"]
        initialize = ["mariadb-install-db", *files, "--auth-root-authentication-method=normal"]
        subprocess.run(initialize, check=True, **options)
        with _running(["/usr/sbin/mariadbd", *files, "--skip-networking"], options, MariaDB(folder)) as server:
            yield server


def _postgresql_program(name):
    """Return the path of a program, which Debian keeps off PATH, or just its name if it is not installed there."""
    return str(max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"), default=name))


def _install(package_by_file):
    with locks.held(cache_root() / "databases.lock"):  # pytest has several workers
        missing = packages.missing(package_by_file)
        if missing and (os.geteuid() != 0 or shutil.which("apt-get") is None):
            pytest.skip(f"install Debian's {' and '.join(missing)}, or run `make slow` as root")
        packages.install(missing)


@contextmanager
def _folder_of(user):
    """Yield a folder, and the options that run a program in it. The servers refuse root, which runs them as `user`."""
    # Don't use `tmp_path`, because the path of a Unix socket in that folder would be too long.
    with TemporaryDirectory() as folder:
        if os.geteuid() == 0:
            shutil.chown(folder, user)
        yield Path(folder), {"cwd": folder, "user": user if os.geteuid() == 0 else None}


@contextmanager
def _running(command, options, server):
    with subprocess.Popen(["setpriv", "--pdeathsig=QUIT", *command], **options) as process:
        try:
            wait_until(lambda: process.poll() is not None or server.is_ready(), f"{server.name} is ready")
            assert process.poll() is None
            yield server
        finally:
            process.send_signal(signal.SIGQUIT)  # both servers stop without waiting for their clients
