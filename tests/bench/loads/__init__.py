"""The loads of `table.py`, one file for each subject, and what they share."""
