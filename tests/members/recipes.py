"""Helpers that run the recipes of docs/numbers.md against a replica."""

from urllib.error import HTTPError
from urllib.parse import urlsplit

from tests.docs.pages import recipe
from tests.members.cluster import wait_until


def example(heading, url):
    """Return the example under one of the page's headings, with the URL of a replica."""
    return recipe(heading).replace("127.0.0.1:30180", urlsplit(url).netloc)


def run_example(heading, url):
    """Run the Python example under one of the page's headings, and return the names that it defines."""
    names = {}
    retry(exec, example(heading, url), names)
    return names


def retry(call, *arguments):
    """Retry a call until the counter responds, as the page advises, and return the call's result."""
    answers = []

    def is_answered():
        try:
            answers.append(call(*arguments))
        except OSError as error:
            if isinstance(error, HTTPError) and error.code < 500:
                raise  # a retry would fail in the same way
        return bool(answers)

    wait_until(is_answered, "the counter answers")
    return answers[0]


def numbers_of(shop, item):
    """Return the numbers of the orders for this item, oldest order first."""
    return [number for [number] in shop["execute"]("SELECT number FROM orders WHERE item = ? ORDER BY id", item)]
