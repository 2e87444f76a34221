"""The resources of a finished run: their judges, and the plot."""

import json
import subprocess
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import flatness
from pykit import ORACLES
from samples import DISK, FILES, MEMORY, P99, Curve, Sampler, p99_curve
from schedule import Schedule


@dataclass(frozen=True)
class Report:
    samplers: dict[Schedule, Sampler]
    begin: float
    end: float

    def judge_flatness(self) -> None:
        if round(self.end - self.begin) < flatness.MINUTES_MIN * 60:
            print(f"flatness is not judged: that needs a run of {flatness.MINUTES_MIN} minutes")
            return
        for resource, bound in flatness.BOUNDS.items():
            print(f"flat {resource}: the fourth quarter against the third, {bound}")
        for schedule, sampler in self.samplers.items():
            for resource, name, curves in self._judged_curves(schedule, sampler):
                judge = partial(flatness.judge, resource, name, curves, self.begin, self.end)
                schedule.check(f"flat {resource} of {name}", judge)

    def _judged_curves(self, schedule: Schedule, sampler: Sampler) -> list[tuple[str, str, list[Curve]]]:
        """Open files are summed, because a failover moves the clients' connections to another node."""
        name = schedule.deployment.name
        nodes = schedule.deployment.nodes
        return [
            *((MEMORY, str(node), [sampler.curves[MEMORY][node]]) for node in nodes if node is not schedule.victim),
            *((DISK, str(node), [sampler.curves[DISK][node]]) for node in nodes),
            (FILES, name, list(sampler.curves[FILES].values())),
            (P99, name, [p99_curve(schedule.workloads, self.begin, self.end)]),
        ]

    def draw(self, picture: Path) -> None:
        """Also leaves the plot's figures beside it, as JSON."""
        deployments = {schedule.deployment.name: self._figures(schedule) for schedule in self.samplers}
        figures = picture.with_suffix(".json")
        picture.parent.mkdir(parents=True, exist_ok=True)
        figures.write_text(json.dumps({"minutes": self._minute(self.end), "deployments": deployments}))
        command = [ORACLES / "plots/bin/python", Path(__file__).with_name("plot.py"), figures, picture]
        subprocess.run(command, check=True)
        print(f"the plot is {picture}")

    def _minute(self, moment: float) -> float:
        return round((moment - self.begin) / 60, 2)

    def _figures(self, schedule: Schedule) -> dict[str, object]:
        def in_minutes(curve: Curve) -> Curve:
            return [(self._minute(moment), round(value, 2)) for moment, value in curve]

        curves = {
            resource: {str(node.port): in_minutes(curve) for node, curve in by_node.items()}
            for resource, by_node in self.samplers[schedule].curves.items()
        }
        curves[P99] = {"all calls": in_minutes(p99_curve(schedule.workloads, self.begin, self.end))}
        return {"curves": curves, "events": [(self._minute(event.moment), event.name) for event in schedule.events]}
