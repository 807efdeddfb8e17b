"""Reads the list for `raise`: counters' names and highest numbers, as databases and spreadsheets export them.

A number that is read too high leaves a gap. One that is read too low, or is overlooked, causes duplicates. So a line
that could mean two things is an error.
"""

import csv
import json
import re
from collections.abc import Sequence, Set
from dataclasses import dataclass, field, replace

from etcd import keys
from ha_counter.errors import CommandError

_WRONG_ENCODING = "the file is not text in one encoding that can be read: save it as CSV, in UTF-8"

_EXPANDED_OUTPUT = "a line for each column, as after psql's \\x"
_RIGHT_FORMAT = "Write one line for each counter, such as: orders,449"

# Matches what a list in another encoding leaves, which could pass for a title: a zero byte, or the next file's byte
# order mark in the middle of a line.
_OTHER_ENCODING = re.compile("\0|[^\r\n\ufeff]\ufeff")

# The comma comes last, because it may be part of a number in lines with another delimiter.
_DELIMITERS = "\t|;,"

# Matches the number in `orders 1,449`. If all commas of a file are in such numbers, they are no delimiters.
_THOUSANDS = re.compile(r"(?<=\S) +[0-9]{1,3}(,[0-9]{3})+\b")

# Three zeros after a point or a comma may be thousands.
_NUMBER = re.compile(r"0*([0-9]{1,16})(?:[.,]00?)?")
_NO_NUMBER = ("", "null", r"\n")  # in lowercase; PostgreSQL and MySQL export NULL as \N

# Matches a cell that was meant to be a number, so that its line is no header. Spreadsheets' errors begin with #.
# U+FFFD stands for a letter in another encoding.
_FAILED_NUMBER = re.compile(
    r"\d|^[#=]|^(n/?a|nan|-?inf(inity)?|none|error|unknown|true|false|[^\w\ufffd]+)$", re.IGNORECASE
)

# Once the table has begun, a line is a header only if it has such a column, or repeats an earlier header.
_HEADER_WORD = re.compile(r"max|highest|number|total|value", re.IGNORECASE)
_MAX_COLUMN = re.compile(r"max(\(.*\))?", re.IGNORECASE)

# Matches `-[ RECORD 1 ]` and `* Record 1`, with which psql begins each record of its expanded output.
_RECORD_TITLE = re.compile(r"\W*[\[*] \w+ \d")

_RULER_OR_ROW_COUNT = re.compile(r'[-=+|:,;"\s\u2500-\u257f]+|\(\d+ [^\d()]+\)|\d+ rows? (in set|selected)\b.*')

# The maximum number of characters that a message quotes.
_MAX_QUOTED = 120


@dataclass
class HighestNumbers:
    by_name: dict[str, int] = field(default_factory=dict)
    without_number: set[str] = field(default_factory=set)  # the names that lack a number in at least one line
    skipped: list[str] = field(default_factory=list)  # a message for each line that is not empty, and has no number
    sums: set[str] = field(default_factory=set)  # the names whose number is the sum of all other lines, if two or more


@dataclass(frozen=True)
class _Row:
    line_number: int
    text: str
    delimiter: str  # " " if the line has no other delimiter
    cells: list[str]

    @property
    def filled_columns(self) -> list[int]:
        return [column for column, cell in enumerate(self.cells) if cell]

    @property
    def has_header_word(self) -> bool:
        return any(_HEADER_WORD.match(self.cells[column]) for column in self.filled_columns[1:])


def parse_name(text: str) -> str:
    """Return a counter's name, or "" for the counter without a name. Raises CommandError."""
    name = text.strip()
    if name and not keys.NAME_PATTERN.fullmatch(name):
        raise CommandError(
            f'the name is {_quote(name)}, but must be {keys.NAME_RULE}. The recipe "No gaps" escapes its series with '
            "`counter_name`, so the series INV/2026 has the counter INV~2f~2026. To list the counters of all series, "
            "follow docs/recovery.md#raise-the-counters"
        )
    return name


def parse_number(text: str) -> int:
    """Return a highest number. Raises CommandError."""
    match = _NUMBER.fullmatch(text.strip())
    if not match or int(match[1]) > keys.MAX_ABOVE:
        raise CommandError(
            f"the number is {_quote(text)}, but must be a whole number from 0 to {keys.MAX_ABOVE}, in digits only, "
            "such as 1449"
        )
    return int(match[1])


def parse_file(content: bytes) -> HighestNumbers:
    """Return the largest number of each name. Raises CommandError, which names the first line that is wrong."""
    rows = _read_rows(_decode(content))
    if any(_RECORD_TITLE.match(row.text) for row in rows):
        raise CommandError(f"the list has {_EXPANDED_OUTPUT}. {_RIGHT_FORMAT}")
    has_delimiters = any(row.delimiter != " " and _NUMBER.fullmatch(row.cells[-1]) for row in rows)
    highest, headings, is_at_top = HighestNumbers(), set[str](), True
    entries: list[tuple[str, int]] = []
    for row in rows:
        line = f"line {row.line_number}, {_quote(row.text)}"
        if _RULER_OR_ROW_COUNT.fullmatch(row.text):
            highest.skipped.append(f"{line}: a ruler or a row count")
        elif row.text in headings or _is_heading(row, is_at_top=is_at_top, has_delimiters=has_delimiters):
            headings.add(row.text)
            is_at_top &= row.delimiter == " " or not row.has_header_word  # a title has several words, too
            highest.skipped.append(f"{line}: a title or a header")
        else:
            try:
                name, number = _parse_row(row, has_delimiters=has_delimiters)
            except CommandError as error:
                raise CommandError(f"{line}: {_WRONG_ENCODING if '\ufffd' in row.text else error}") from None
            if number is None:
                highest.skipped.append(f"{line}: it has no number")
                highest.without_number.add(name)
            else:
                highest.by_name[name] = max(number, highest.by_name.get(name, 0))
                entries.append((name, number))
                is_at_top = False
    _reject_ambiguous_header(rows, headings)
    if not highest.by_name:
        raise CommandError("no line has a counter's name and its highest number, such as: orders,449")
    overall = sum(number for _, number in entries)
    highest.sums = {name for name, number in entries if len(entries) > 2 and 2 * number == overall}
    return highest


def _decode(content: bytes) -> str:
    """Return a file's text. Raises CommandError."""
    # Only the first bytes decide between UTF-8, UTF-16 and UTF-32. Names and numbers are ASCII, so any other encoding
    # garbles only titles and headers.
    text = content.decode(json.detect_encoding(content), errors="replace")
    if _OTHER_ENCODING.search(text):
        raise CommandError(_WRONG_ENCODING)
    # Concatenated files have several byte order marks, and Windows' `copy a+b` ends them with Ctrl-Z. SQLite and psql
    # can draw tables with box characters.
    return text.replace("\ufeff", "").replace("\x1a", "\n").replace("\u2502", "|")


def _read_rows(text: str) -> list[_Row]:
    """Split the text into cells, without empty rows and columns. Concatenated lists may have different delimiters."""
    delimiters = _DELIMITERS if "," in _THOUSANDS.sub("", text) else _DELIMITERS.removesuffix(",")
    all_rows = [_split(line_number, line, delimiters) for line_number, line in enumerate(text.splitlines(), 1)]
    rows: list[_Row] = []
    for delimiter in f"{delimiters} ":
        rows += _without_empty_columns([row for row in all_rows if row.delimiter == delimiter and any(row.cells)])
    return sorted(rows, key=lambda row: row.line_number)


def _split(line_number: int, line: str, delimiters: str) -> _Row:
    text = line.strip()
    unquoted = re.sub(r'"[^"]*"', '""', line)
    # A tab at either end of the line is a delimiter only if there is no other.
    delimiter = next((each for part in (unquoted.strip(), unquoted) for each in delimiters if each in part), " ")
    if delimiter == " ":
        line = " ".join(line.split())
    elif text.startswith("|") and text.endswith("|"):  # a table's frame
        line = text[1:-1]
    try:
        [cells] = csv.reader([line], delimiter=delimiter, skipinitialspace=delimiter != " ")
    except csv.Error as error:
        raise CommandError(f"line {line_number}, {_quote(text)}: {error}") from None
    return _Row(line_number, text, delimiter, [re.sub(r"^'(.*)'$", r"\1", cell.strip()).strip() for cell in cells])


def _without_empty_columns(rows: Sequence[_Row]) -> Sequence[_Row]:
    """Keep two columns, if several rows show that all others are empty. `credit,2026,` alone may lack its number."""
    layouts = [(len(row.cells), *row.filled_columns) for row in rows if len(row.filled_columns) > 1]
    if len(layouts) < 2 or len(set(layouts)) > 1:
        return rows
    width, *columns = layouts[0]
    return [
        replace(row, cells=[row.cells[column] for column in columns])
        if len(row.cells) == width and set(row.filled_columns) <= set(columns)
        else row
        for row in rows
    ]


def _reject_ambiguous_header(rows: Sequence[_Row], headings: Set[str]) -> None:
    """Raise CommandError if a header and its only row may be one record with a line for each column.

    `series,orders` and `last,1449` would then raise the counter `last`. A ruler below the header rules that out.
    """

    def is_entry(row: _Row | None) -> bool:
        return row is not None and row.text not in headings and not _RULER_OR_ROW_COUNT.fullmatch(row.text)

    for header, row, following in zip(rows, rows[1:], [*rows[2:], None], strict=False):
        is_header = header.text in headings and len(header.filled_columns) == 2 and header.delimiter == row.delimiter
        if is_header and is_entry(row) and not is_entry(following) and not _is_result_of_max(header, row):
            raise CommandError(
                f"lines {header.line_number} and {row.line_number}, {_quote(header.text)} and {_quote(row.text)}: "
                f"these may be a header and a counter, or {_EXPANDED_OUTPUT}. {_RIGHT_FORMAT}. "
                "If the first line is a header, delete it"
            )


def _is_result_of_max(header: _Row, row: _Row) -> bool:
    """Return whether the header is that of the runbook's query, and the row can't be taken for its column."""
    return bool(_MAX_COLUMN.fullmatch(header.cells[header.filled_columns[1]])) and not _HEADER_WORD.search(row.text)


def _is_heading(row: _Row, *, is_at_top: bool, has_delimiters: bool) -> bool:
    """Return whether a row is a title or a header, and can't be a name with a badly written number."""
    filled = [cell for cell in row.cells if cell]
    words = filled[0].split() if len(filled) == 1 else filled
    if len(words) == 1:
        return is_at_top and not (keys.NAME_PATTERN.fullmatch(words[0]) or _FAILED_NUMBER.search(words[0]))
    if any(map(_FAILED_NUMBER.search, words)):
        # A title may have a date, unless it reads like a line from a list with spaces.
        is_one_cell = has_delimiters and (row.delimiter == " " or len(filled) == 1)
        is_like_entry = keys.NAME_PATTERN.fullmatch(words[0]) and _FAILED_NUMBER.search(words[1])
        return is_at_top and is_one_cell and not is_like_entry
    return words[-1].lower() not in _NO_NUMBER and (is_at_top or row.has_header_word)


def _parse_row(row: _Row, *, has_delimiters: bool) -> tuple[str, int | None]:
    """Return a row's name, and its number or None if it has stored none. Raises CommandError."""
    name, number, *_ = *row.cells, ""
    if row.text.count('"') % 2:
        raise CommandError("a quote is not closed")
    if has_delimiters and row.delimiter == " " and number:
        raise CommandError("it lacks the delimiter of the other lines. Add that, or delete the line if it is a title")
    if len(row.cells) > 2:
        raise CommandError(f"it has {len(row.cells)} columns, but must have two, such as: orders,1449")
    if not name and not row.text.startswith('""'):
        raise CommandError('the name is missing. For the counter without a name, write ""')
    return parse_name(name), None if number.lower() in _NO_NUMBER else parse_number(number)


def _quote(text: str) -> str:
    return repr(text[:_MAX_QUOTED])
