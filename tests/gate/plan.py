"""The size and the seed of a run."""

import getpass
from dataclasses import dataclass
from typing import TypeVar

Amount = TypeVar("Amount")

FIXED_SEED = 2_000_000_000


@dataclass(frozen=True)
class Plan:
    # A campaign has the same stages, with enough seeds and repetitions for hours.
    is_campaign: bool = False
    seed: int = FIXED_SEED
    # Grows with each commit. It chooses the first round, and the sample of a stage that takes one.
    turn: int = 0
    # Every slice runs, as before a release.
    is_complete: bool = False

    def amount(self, usual: Amount, campaign: Amount) -> Amount:
        return campaign if self.is_campaign else usual

    def seeds(self, usual: int, campaign: int) -> str:
        """A range for the simulator."""
        first = 0 if self.seed == FIXED_SEED else self.seed
        return f"{first}..{first + self.amount(usual, campaign)}"

    def environment(self) -> dict[str, str]:
        """The variables of every stage."""
        return {
            "CARGO_TERM_COLOR": "never",
            "CARGO_TERM_PROGRESS_WHEN": "never",
            # In its namespace a stage is root, so pytest would otherwise want the real root's temporary folder.
            "LOGNAME": getpass.getuser(),
            "ENGINES_BUILD": "release" if self.is_campaign or self.is_complete else "debug",
            "RUST_BACKTRACE": "0",
            "PROPTEST_RNG_SEED": str(self.seed),
            "PROGRESS_SEED": str(self.seed),
        }
