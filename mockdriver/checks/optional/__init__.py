"""The checks that VerifyRules reports only on request. See `OptionalCheck`.

They always run, because a test enables them only after its calls. Their findings stay out of the
journal, so nothing else shows them.
"""
