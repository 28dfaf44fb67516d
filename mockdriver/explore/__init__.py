"""Finds orchestrator bugs by injecting faults: systematically, or randomly in `chaos`.

Both are clients of the control API, and use the kinds of failure that `kinds` defines.

`mockdriver explore` passes through these modules, from the outermost to the innermost:

1. `explorations` runs the command once, and so learns what to explore: the command itself, or each
   of its tests that use a fixture.
2. `explorer` explores one of those. It plans a fault for each call of the run without faults, and
   submits the runs to `pool`, which has a runner for each job.
3. `runner` makes one run. It resets its driver, installs the fault and starts the command. For a
   test, `fixture_runner` starts the command first, and starts a driver when the test requests one.
4. `execution` waits for the command, and runs the --while-held action and the --check.
5. `command` starts and stops each of those processes.

The runner returns what it observed as a `run.Run`, and `problems` compares that with the run
without faults. The explorer adds the result to a `report`, and `saved_runs` saves its evidence. At
the end, `output` formats the reports.
"""
