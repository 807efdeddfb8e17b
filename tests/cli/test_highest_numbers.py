"""The file of `ha-counter raise` gives either the numbers that were written, or an error."""

import csv
import io
import random
import re
from contextlib import suppress

import pytest

from cli.highest_numbers import parse_file
from ha_counter.errors import CommandError

HIGHEST = {"orders": 8, "invoices-2026": 449}

PSQL = """\
    series     | max
---------------+-----
 orders        |   8
 invoices-2027 |
 invoices-2026 | 449
(3 rows)

"""

MYSQL = """\
+---------------+-------------+
| series        | max(number) |
+---------------+-------------+
| credit        |        NULL |
| orders        |           8 |
| invoices-2026 |         449 |
+---------------+-------------+
3 rows in set (0.001 sec)
"""

LISTS = {
    "spaces": "orders 8\ninvoices-2026 00449\n",
    "psql": PSQL,
    "mysql": MYSQL,
    "box": MYSQL.replace("|", "│").replace("+", "┼").replace("--", "──"),
    "tabs": "series\tmax(number)\r\norders\t8\r\ninvoices-2027\tNULL\r\ninvoices-2026\t449\r\n",
    "copy": "credit\t\\N\norders\t8\ninvoices-2026\t449",
    "sqlcmd": "series\n------------- ---\norders          8\ninvoices-2026 449\n\n(2 rows affected)\n",
    "spreadsheet": 'Highest numbers;\r\n;\r\nSeries;Number\r\n"orders";8.0\r\ninvoices-2026;449\r\n;\r\n',
    "empty columns": "Stand vom 3.1.2027;;;\r;Reihe;Größte;\r;orders;8,00;\r;credit;;\r;invoices-2026;449;\r",
    "single quotes": "'orders',8\n'invoices-2026',449\n",
    "two systems": "series,max\norders,8\ninvoices-2026,431\nseries,max\norders,5\ninvoices-2026,449\n",
    "three formats": f"{PSQL}\ufeffName;Highest\norders;7\norders;6\n{MYSQL}",
}

BAD_NUMBERS = [
    *("1,449", "1.449", "1 449", "1'449", "449.000", "449,000", "44.9", "4.49E+02", "1e3", "INV-449", "-449", "٤٤٩"),
    *("#REF!", "#N/A", "#WERT!", "Err:502", "#####", "=MAX(B:B)", "NaN", "n/a", "-", "9" * 16, "9" * 5000),
]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("kind", LISTS)
def test_exported_list_is_read(kind, encoding):
    assert parse_file(LISTS[kind].encode(encoding)).by_name == HIGHEST


@pytest.mark.parametrize(("mark", "encoding"), [("", "utf-16-le"), ("\ufeff", "utf-16-be"), ("", "cp1252")])
def test_rare_encoding_is_read(mark, encoding):
    assert parse_file((mark + LISTS["empty columns"]).encode(encoding)).by_name == HIGHEST


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le", "cp1252"])
def test_list_of_escaped_names_is_read(encoding):
    highest = {f"INV~2f~{year}": 7 for year in range(2000, 2030)}
    text = "Reihe;Größte\n" + "".join(f"{name};7\n" for name in highest)

    assert parse_file(text.encode(encoding)).by_name == highest


@pytest.mark.parametrize(
    ("content", "highest"),
    [
        ("Seria;Najwyższy nr\r\nRE;1207\r\nKO;3\r\n".encode("cp1250"), {"RE": 1207, "KO": 3}),
        ("Řada;Nejvyšší číslo\r\nfaktury;1449\r\nKO;3\r\n".encode("cp1250"), {"faktury": 1449, "KO": 3}),
        ("Серия;Номер\r\norders;1449\r\nKO;3\r\n".encode("cp1251"), {"orders": 1449, "KO": 3}),
        ("Счета\n Серия,Последний номер\norders,1449\nKO,3\n".encode("cp866"), {"orders": 1449, "KO": 3}),
        ("系列,最大\norders,8\nKO,3\n".encode("gbk"), {"orders": 8, "KO": 3}),
        (b"series,max\norders,1449\n", {"orders": 1449}),
        (b"'tickets'|max(ticket)\ntickets|512\n", {"tickets": 512}),
        (b"Highest numbers\norders,1449\n", {"orders": 1449}),
        (b"number_seq,1449\n", {"number_seq": 1449}),
        (b" name  | last\n-------+------\n total | 1449\n(1 row)\n", {"total": 1449}),
        (b"orders,1200\r\norders,1449\r\n\x1a", {"orders": 1449}),
        (b"orders,1200\r\n\x1aorders,1449\x1a", {"orders": 1449}),
        ("orders,1449\r\n\x1a".encode("utf-16"), {"orders": 1449}),
        (b"R~2f~26~2f~1,45", {"R~2f~26~2f~1": 45}),
    ],
)
def test_short_list_is_read(content, highest):
    assert parse_file(content).by_name == highest


@pytest.mark.parametrize(
    "content",
    [
        b"orders,1449\n" + "series,max\r\norders,1200\r\n".encode("utf-16"),
        "series,max\n".encode("utf-16") + b"orders,1449\n" + "series,max\norders,1200\n".encode("utf-16"),
        "Серия,Максимум\n Счета,8\n".encode("cp1251"),
        "orders,8\n Счета,нет\n".encode("cp1251"),
    ],
)
def test_refusal_names_the_encoding(content):
    with pytest.raises(CommandError, match="encoding"):
        parse_file(content)


def test_lists_in_any_encodings_are_read_or_refused():
    rng, read = random.Random(1), 0
    encodings = ["utf-8", "utf-8-sig", "utf-16", "utf-32", "cp1250", "cp1251", "cp1252", "cp850", "shift_jis"]
    headers = ["", "series,max\n", "Reihe,Größte\n", "Серия,Максимум\n", "系列,最大\n", "Highest numbers\n"]
    for _ in range(5000):
        content, entries = b"", []
        for encoding in rng.choices(rng.choices(encodings, k=2), k=rng.randint(1, 3)):
            rows = [(rng.choice(["orders", "a", "R~2f~26"]), rng.randrange(2000)) for _ in range(rng.randint(0, 3))]
            text = rng.choice(headers) + "".join(f"{name},{number}\n" for name, number in rows)
            content += text.replace("\n", rng.choice(["\n", "\r\n"])).encode(encoding, errors="replace")
            entries += rows
        with suppress(CommandError):
            assert parse_file(content).by_name == dict(sorted(entries)), content
            read += 1
    assert read > 1000


def test_skipped_lines_are_reported():
    assert parse_file(PSQL.encode()).skipped == [
        "line 1, 'series     | max': a title or a header",
        "line 2, '---------------+-----': a ruler or a row count",
        "line 4, 'invoices-2027 |': it has no number",
        "line 6, '(3 rows)': a ruler or a row count",
    ]


def test_name_with_any_null_is_without_number():
    highest = parse_file(b"orders,NULL\norders,8\ninvoices,NULL\ninvoices,\ntickets,3")
    assert (highest.without_number, highest.by_name) == ({"orders", "invoices"}, {"orders": 8, "tickets": 3})


@pytest.mark.parametrize("text", ['"" 7', '"",7'])
def test_empty_quotes_mean_the_unnamed_counter(text):
    assert parse_file(text.encode()).by_name == {"": 7}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("orders 8\ninvoices-2026 INV-2026-00449", "line 2, .*the number is 'INV-2026-00449', but must be a whole"),
        ('invoices-2026,"1,449"\norders,8', "line 1, .*the number is '1,449'"),
        ("orders 8\ninvoices-2026 1,449", "line 2, .*the number is '1,449'"),
        ("orders,8\nstore 12,449", "line 2, .*the name is 'store 12'"),
        ("orders|8\nstore 12|", "line 2, .*the name is 'store 12'"),
        ("INV/2026,449", 'line 1, .*"No gaps" escapes its series.* docs/recovery.md#raise-the-counters'),
        ("orders,8\n' ',7", "line 2, .*the name is missing"),
        ("orders,8\ninvoices,2026,", "line 2, .*3 columns"),
        ("credit,2026,", "line 1, .*3 columns"),
        ("series,year,max\ncredit,2026,\ndebit,2026,", "line 2, .*3 columns"),
        ("credit notes 12\norders 8", "line 1, .*3 columns"),
        ("Invoices 2026\norders,8", "line 1, .*delete the line if it is a title"),
        ("orders,8\ninvoices,pending", "line 2, .*the number is 'pending'"),
        ("series,max\norders,no value\ncredit,3", "line 2, .*the number is 'no value'"),
        ("orders,8\n,457", "line 2, .*the name is missing"),
        ('orders,"44', "line 1, .*a quote is not closed"),
        ("orders,8series,max\ncredit,3", "line 1, .*3 columns"),
        ("-[ RECORD 1 ]--\nseries | orders\nlast   | 1449\n", "a line for each column"),
        ("series|orders\nmax|1449\n", "a line for each column"),
        ("series,order_number\nmax(number),1449\n", "line 2, .*the name is"),
        ("series,orders\nmax_number,8\n", "lines 1 and 2, .*a line for each column.*is a header, delete it"),
        ("series,total\nlast,8\n", "a line for each column"),
        ("series,max\nmax_number,8\n", "a line for each column"),
        ("series|Acme Corp\nmax|8\n", "a line for each column"),
        ("series orders\nmax 8\n", "a line for each column"),
        ("series,orders\nmax,8\nseries,orders\nmax,9\n", "a line for each column"),
        ("credit,3\nseries,number_seq\nmax,9\n", "lines 2 and 3, "),
        ("+-[ RECORD 1 ]-------+\n| ?column? | tickets |\n| max      | 512     |\n+---+---+\n", "a line for each"),
        ("─[ RECORD 1 ]\nmax │ 512\n", "a line for each column"),
        ("* Record 1\nmax 512\n", "a line for each column"),
        ("series|orders\nmax_number|1449\n", "a line for each column"),
        ("+---+---+\n| series | orders |\n| max | 1449 |\n+---+---+\n", "a line for each column"),
        ("*** 1. row ***\nseries: orders\n   max: 1449\n", "line 1, "),
        ("series = orders\n   max = 1449\n", "line 1, "),
        ("series,max\n", "no line has"),
        ("PK\3\4\24\0\0\0", "save it as CSV"),
    ],
)
def test_unclear_file_is_refused(text, message):
    with pytest.raises(CommandError, match=message):
        parse_file(text.encode())


def random_list(rng):
    """Return a random file, the numbers that were written, and whether one of them is badly written."""
    names = ["orders", "invoices-2026", "2026", "INV~2f~2026", "max", "a.b", "total", "NULL", "none"]
    entries = [(rng.choice(names), rng.randrange(10 ** rng.randint(1, 15))) for _ in range(rng.randint(2, 6))]
    rows = [[name, rng.choice(["{}", "{:05}", "{}.0"]).format(number)] for name, number in entries]
    if has_mistake := rng.random() < 0.5:
        rng.choice(rows)[1] = rng.choice(BAD_NUMBERS)
    for extra in (["unused", "NULL"], ["unused", ""], ["", ""], ["series", "max(number)"], ["---", "---"]):
        if rng.random() < 0.3:
            rows.insert(rng.randint(0, len(rows)), extra)
    if rng.random() < 0.3:
        rows.insert(0, ["Highest numbers", ""])
    delimiter, line_end = rng.choice(",;\t| "), rng.choice(["\n", "\r\n", "\r"])
    if delimiter in ",;\t":
        before, after = ([""] * rng.choice([0, 0, 1, 2]) for _ in range(2))
        rows = [[*before, *row, *after] for row in rows]
    if rng.random() < 0.5:
        file, quoting = io.StringIO(), rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        csv.writer(file, delimiter=delimiter, lineterminator=line_end, quoting=quoting).writerows(rows)
        text = file.getvalue()
    else:
        text = line_end.join(rng.choice([delimiter, f" {delimiter} "]).join(row) for row in rows)
    return text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16"])), dict(sorted(entries)), has_mistake


def test_random_list_gives_its_numbers_or_error():
    rng = random.Random(1)
    for _ in range(5000):
        content, written, has_mistake = random_list(rng)
        try:
            result = parse_file(content).by_name
        except CommandError as error:
            result = re.sub(r"^line \d+, .*", "an error with a line", str(error))
        if "If the first line is a header" not in result:
            assert result == ("an error with a line" if has_mistake else written), content


def test_random_text_gives_numbers_or_error():
    """Cells that are blank, or only partly quoted, must not cause a traceback."""
    rng = random.Random(1)
    cells = ["", " ", "\xa0", "'", '"', "orders", "a b", "8", "NULL", "max", "-"]

    def random_line():
        quoted = [rng.choice(["{}", "'{}'", '"{}"']).format(rng.choice(cells)) for _ in range(rng.randint(1, 3))]
        return rng.choice(",;\t| ").join(quoted)

    for _ in range(5000):
        text = "\n".join(random_line() for _ in range(rng.randint(1, 3)))
        with suppress(CommandError):
            assert set(parse_file(text.encode()).by_name.values()) == {8}, text
