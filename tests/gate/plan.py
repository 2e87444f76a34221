"""The size and the seed of a run."""

import getpass
from dataclasses import dataclass
from enum import IntEnum
from typing import TypeVar

Amount = TypeVar("Amount")


class Mode(IntEnum):
    QUICK = 0
    FULL = 1
    CAMPAIGN = 2


@dataclass(frozen=True)
class Plan:
    mode: Mode
    seed: int

    def amount(self, quick: Amount, full: Amount, campaign: Amount) -> Amount:
        return (quick, full, campaign)[self.mode]

    def unless_campaign(self, words: str) -> str:
        return self.amount(words, words, "")

    def in_campaign(self, words: str) -> str:
        return self.amount("", "", words)

    def stage_seconds_max(self) -> int:
        """Only a stage that hangs should reach this, even on a slow and busy machine."""
        return 48 * 3600 if self.mode is Mode.CAMPAIGN else 70 * 60

    def environment(self) -> dict[str, str]:
        """The variables of every stage."""
        variables = {
            "CARGO_TERM_COLOR": "never",
            "CARGO_TERM_PROGRESS_WHEN": "never",
            # In its namespace a stage is root, so pytest would otherwise want the real root's temporary folder.
            "LOGNAME": getpass.getuser(),
            "RUST_BACKTRACE": "0",
            "PROPTEST_RNG_SEED": str(self.seed),
            "PROGRESS_SEED": str(self.seed),
        }
        # A quick run keeps the settings of a plain `cargo build`, to reuse its work.
        if self.mode is not Mode.QUICK:
            variables |= {"CARGO_INCREMENTAL": "0", "CARGO_PROFILE_DEV_DEBUG": "false"}
        return variables
