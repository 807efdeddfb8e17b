"""Kubernetes quantities for CPU, memory and storage."""

import math
from decimal import Decimal


def parse_quantity(quantity: str) -> Decimal:
    """Read a Kubernetes quantity: "500m" is 0.5, "1Ki" is 1024. Raises ValueError if it is invalid."""
    from kubernetes.utils import quantity as kubernetes_quantity  # imported lazily, because it takes a second

    return Decimal(kubernetes_quantity.parse_quantity(quantity))


def in_bytes(quantity: str) -> int:
    """Return a quantity of memory or storage in bytes. Raises ValueError if it is invalid."""
    return int(parse_quantity(quantity))


def format_bytes(size: int) -> str:
    """Return a number of bytes as a quantity in Gi, or else in Mi, rounded up."""
    return f"{size // 1024**3}Gi" if size % 1024**3 == 0 else f"{math.ceil(size / 1024**2)}Mi"
