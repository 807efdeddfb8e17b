"""The description of the changes that `raise` would make."""

import pytest

from cli.deployed.totals import Totals
from cli.highest_numbers import parse_file
from cli.raise_plan import Plan


@pytest.mark.parametrize(
    ("text", "suspects"),
    [
        ("orders,8\ninvoices,449\nGesamtergebnis,457", ["Gesamtergebnis"]),
        ("Total,20\norders,8\norders,12", ["Total"]),
        ("orders,8\ninvoices,449\nTotal,458", []),
        ("invoices,8\ntickets,8", []),
        ("orders,457\ninvoices,449\ntickets,8", []),  # `orders` exists
    ],
)
def test_possible_totals_row_is_pointed_out(text, suspects):
    description = Plan(parse_file(text.encode()), Totals({"orders": 5})).describe(is_complete=False)

    assert [line.split()[0] for line in description.splitlines() if "may be a totals row" in line] == suspects
