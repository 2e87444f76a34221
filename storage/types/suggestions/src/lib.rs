//! Dictionaries for completing a text, with their commands, in Redis's stored form.
