"""The picture of a run: the speed of all programs by connections, and below it the cost of an increment by size."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter

from bench.growth import Cost, Curves


def draw(speeds: Mapping[str, Mapping[int, float]], curves: Curves, file: Path) -> None:
    """Draw the picture as PNG. `speeds` has each program's relative speed, by the number of connections."""
    figure = Figure(figsize=(12, 11), layout="constrained")
    above, below = figure.subfigures(2, 1, squeeze=False, height_ratios=(2, 3))[:, 0]
    compared = above.subplots()
    for name, curve in speeds.items():
        compared.plot(list(curve), list(curve.values()), marker="o", label=name)
    compared.set(xscale="log", yscale="log", xlabel="connections", ylabel="speed, relative to the counter with keys")
    _name_ticks(compared, {connections for curve in speeds.values() for connections in curve})
    compared.yaxis.set_major_formatter("{x:g}")
    compared.legend(fontsize="small", loc="center left", bbox_to_anchor=(1, 0.5))

    rows = below.subplots(3, len(curves), sharex="col", sharey="row", squeeze=False)
    for column, (name, costs) in enumerate(curves.items()):
        _draw_costs([row[column] for row in rows], name, costs)
    for row, label in zip(
        rows, ("relative speed", "latency in ms, p50 and p99", "ms of CPU per increment"), strict=True
    ):
        row[0].set_ylabel(label)
        if row[0].get_yscale() == "linear":
            row[0].set_ylim(0)
    file.parent.mkdir(exist_ok=True)
    figure.savefig(file, dpi=110)


def _draw_costs(panels: list[Axes], name: str, costs: Mapping[int, Cost]) -> None:
    rate, latency, cpu_time = panels
    sizes, all_costs = list(costs), list(costs.values())
    rate.plot(sizes, [cost.speed.median for cost in all_costs], marker="o")
    latency.plot(sizes, [cost.load.median for cost in all_costs], marker="o")
    latency.plot(sizes, [cost.load.p99 for cost in all_costs], marker="o", linestyle="dotted")
    latency.set(yscale="log")
    cpu_time.plot(sizes, [cost.cpu_ms for cost in all_costs], marker="o")
    cpu_time.set(xlabel=name, xscale="log")
    _name_ticks(cpu_time, sizes)


def _name_ticks(panel: Axes, sizes: Iterable[int]) -> None:
    short = EngFormatter(sep="")
    panel.set_xticks(sorted(sizes), [short(size) for size in sorted(sizes)], fontsize="small")
    panel.minorticks_off()
