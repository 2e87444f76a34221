"""The parts of `tests/run`. `core.py`, `slices.py` and `inputs.py` list the stages."""
