"""Building blocks for validating user input: the model base, field types and error reports."""
