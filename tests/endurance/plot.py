"""Draws a run. It needs matplotlib, which the oracles have. usage: plot.py CURVES.json PICTURE"""

import json
import sys
from pathlib import Path

from matplotlib.figure import Figure


def main() -> None:
    run = json.loads(Path(sys.argv[1]).read_text())
    figure = Figure(figsize=(16, 11), layout="constrained")
    figure.suptitle("The second half is shaded, and dotted lines are kills")
    columns = figure.subplots(4, len(run["deployments"]), sharex=True).T
    for column, (name, deployment) in zip(columns, run["deployments"].items(), strict=True):
        column[0].set_title(name)
        column[-1].set_xlabel("minutes")
        for axes, (resource, curves) in zip(column, deployment["curves"].items(), strict=True):
            for label, points in curves.items():
                axes.plot([minute for minute, _ in points], [value for _, value in points], label=label, linewidth=1)
            for minute, event in deployment["events"]:
                axes.axvline(minute, color="grey", linewidth=0.7, linestyle=":" if "kill" in event else "-")
            axes.axvspan(run["minutes"] / 2, run["minutes"], color="grey", alpha=0.1)
            axes.set_ylabel(resource)
            axes.set_ylim(bottom=0)
        column[0].legend(fontsize="x-small", ncols=3, loc="lower right")
        for minute, event in deployment["events"]:
            if "kill" not in event:
                column[0].text(minute, 0, f" {event}", rotation=90, ha="right", va="bottom", fontsize="small")
    figure.savefig(sys.argv[2], dpi=90)


if __name__ == "__main__":
    main()
