"""Kubernetes quantities for CPU, memory and storage."""

import math
import re
from decimal import Decimal

_UNITS = {
    "": Decimal(1),
    "m": Decimal(1) / 1000,
    **{unit: Decimal(1000) ** power for power, unit in enumerate("kMGTPE", start=1)},
    **{f"{unit}i": Decimal(1024) ** power for power, unit in enumerate("KMGTPE", start=1)},
}


def parse_quantity(quantity: str) -> Decimal:
    """Read a Kubernetes quantity: "500m" is 0.5, "1Ki" is 1024. Raises ValueError if it is invalid."""
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?)([A-Za-z]*)", quantity)
    if match is None or match[2] not in _UNITS:
        raise ValueError(f"{quantity!r} is not a quantity")
    return Decimal(match[1]) * _UNITS[match[2]]


def in_bytes(quantity: str) -> int:
    """Return a quantity of memory or storage in bytes. Raises ValueError if it is invalid."""
    return int(parse_quantity(quantity))


def format_bytes(size: int) -> str:
    """Return a number of bytes as a quantity in Gi, or else in Mi, rounded up."""
    return f"{size // 1024**3}Gi" if size % 1024**3 == 0 else f"{math.ceil(size / 1024**2)}Mi"
