"""The ratio of two rates. A machine's speed drifts, so each rate is compared only with the run right next to it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from statistics import median


@dataclass(frozen=True)
class Ratio:
    """The ratios of several pairs of adjacent runs. It prints as their median and their range."""

    values: Sequence[float]

    @property
    def median(self) -> float:
        return median(self.values)

    def __str__(self) -> str:
        return f"{_rounded(self.median)} ({_rounded(min(self.values))} to {_rounded(max(self.values))})"


def compare(subject: str, rounds: int, measure: Callable[[bool, int], float]) -> Ratio:
    """Return the rate with the subject as a multiple of the rate without it.

    `measure` gets whether to include the subject, and the number of the round. The order alternates, so that neither
    variant always runs first.
    """
    ratios = []
    for number in range(1, rounds + 1):
        rates = {variant: measure(variant, number) for variant in sorted((False, True), reverse=number % 2 == 0)}
        print(f"round {number} of {rounds}: {rates[True]:,.0f}/s with {subject}, {rates[False]:,.0f}/s without")
        ratios.append(rates[True] / rates[False])
    return Ratio(ratios)


def _rounded(value: float) -> str:
    return f"{value:.0f}" if value >= 10 else f"{value:.2f}" if value >= 0.1 else f"{value:.3f}"
