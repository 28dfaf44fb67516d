# Known findings of `mockdriver explore`. With --known, only other findings fail.
# Add a `reason` to an entry, or `intermittent: true` if it does not occur in every run.
