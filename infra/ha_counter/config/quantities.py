"""Kubernetes quantities for CPU, memory and storage, and the other ways in which people type them."""

import math
import re
from decimal import Decimal

lazy from kubernetes.utils import quantity as kubernetes_quantity  # the import takes a second


def is_quantity(text: str) -> bool:
    """Return whether the API server accepts a quantity. The parser also accepts "1K", "1_000" and "Infinity"."""
    return re.fullmatch(r"[0-9]+(\.[0-9]+)?([mkMGTPE]|[KMGTPE]i)?", text) is not None


def parse_quantity(quantity: str) -> Decimal:
    """Read a Kubernetes quantity: "500m" is 0.5, "1Ki" is 1024. Raises ValueError if it is invalid."""
    return Decimal(kubernetes_quantity.parse_quantity(quantity))


def in_bytes(quantity: str) -> int:
    """Return a quantity of memory or storage in bytes. Raises ValueError if it is invalid."""
    return int(parse_quantity(quantity))


def format_bytes(size: int) -> str:
    """Return a number of bytes as a quantity in Gi, or else in Mi, rounded up."""
    return f"{size // 1024**3}Gi" if size % 1024**3 == 0 else f"{math.ceil(size / 1024**2)}Mi"


def clean_size(text: str) -> str:
    """Return "5Gi" for "5 GiB" or "5gi", and "5G" for "5 G". Leave "5GB" alone, because it may mean either."""
    if match := re.fullmatch(r"(?i)([0-9.]+) *([kmgtpe])ib?", text):
        return f"{match[1]}{match[2].upper()}i"
    return re.sub(r"^([0-9.]+) +([kMGTPE])$", r"\1\2", text)


def clean_cores(text: str) -> str:
    """Return "500m" for "500 m"."""
    return re.sub(r"^([0-9.]+) +m$", r"\1m", text)


def likely_size(text: str) -> str:
    """Return what a rejected size probably means: "5Gi" for "5GB", and "2048Mi" for "2048m", which is two bytes."""
    if is_quantity(text) and not text.endswith("m"):
        return text
    return clean_size(re.sub(r"(?i)([kmgtpe])b?$", r"\1i", _without_commas(text)))


def likely_cores(text: str) -> str:
    """Return what a rejected number of cores probably means: "0.5" for "0,5", and "500m" for "500 M"."""
    return clean_cores(_without_commas(text).lower())


def _without_commas(text: str) -> str:
    """Return "1024" for "1,024", but "1.5" for "1,5" and "0.500" for "0,500"."""
    return re.sub(r"(?<!^0),(?=[0-9]{3}(?![0-9]))", "", text).replace(",", ".")
