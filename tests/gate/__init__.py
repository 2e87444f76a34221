"""The parts of `tests/run`. `table.py` lists the stages."""
