"""Finds orchestrator bugs by injecting faults: systematically, or randomly in `chaos`.

Both are clients of the control API, and use the kinds of failure that `kinds` defines.

`mockdriver explore` passes through these modules, from the outermost to the innermost:

1. `explorations` runs the command once, and so learns what to explore: the command itself, or each
   of its tests that use a fixture.
2. `explorer` explores one of those. `plan` chooses a fault for each call of the run without faults,
   and the runs go to `pool`, which has a runner for each job.
3. `runner` makes one run. It resets its driver, installs the fault and starts the command. For a
   test, `fixture_runner` starts the command first, and starts a driver when the test requests one.
4. `execution` waits for the command, and runs the --while-held action and the --check.
5. `command` starts each of those processes, and `leftovers` ends them.

The runner returns a `run.Run`, with what `observer` learned from the driver and what the commands
wrote to their `report_directory`. `problems` compares that with the run without faults, and
`known_findings` says which problems are new. The explorer adds the result to a `report`, and
`saved_runs` saves its evidence. At the end, `output` formats the reports.
"""
