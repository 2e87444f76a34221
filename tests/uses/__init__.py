"""A differential test of whole uses. docs/contributors/uses.md describes it."""
