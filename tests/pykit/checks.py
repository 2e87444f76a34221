"""Counting the checks of a script."""

import subprocess
from collections.abc import Callable


class Checks:
    def __init__(self) -> None:
        self.passed = self.failed = 0

    def run(self, name: str, check: Callable[[], object]) -> bool:
        try:
            check()
        except (AssertionError, OSError, RuntimeError, subprocess.SubprocessError) as error:
            print(f"FAILED {name}: {error}" + f" ({error.__cause__})" * bool(error.__cause__), flush=True)
            self.failed += 1
            return False
        self.passed += 1
        return True

    def conclude(self) -> int:
        """Prints the script's last line, and returns its exit status."""
        print(f"{self.passed} passed, {self.failed} failed")
        return 1 if self.failed or not self.passed else 0
