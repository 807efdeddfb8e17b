"""The queries in the changelog find what the forked Python client has left in a database."""

import sqlite3
from contextlib import closing

from tests.docs.pages import CHANGELOG, blocks


def test_queries_find_duplicates_and_highest_number():
    [queries] = blocks(CHANGELOG, "1.6.0 (2027-01-01)")
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE invoices (number INTEGER)")
        database.executemany("INSERT INTO invoices VALUES (?)", [[1], [2], [2], [900], [None], [None]])

        assert [database.execute(query).fetchall() for query in queries.splitlines()] == [[(2, 2)], [(900,)]]
