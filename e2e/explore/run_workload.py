"""Run a workload once: `python -m e2e.explore.run_workload NAME NAMESPACE`.

NAMESPACE is also the name of the StorageClass and the snapshot classes.
"""

from __future__ import annotations

import argparse
import sys

from cluster.api import ApiError
from cluster.waiting import WaitTimeout
from e2e.explore.families import api_faults, errors, omitted_fields, startup_faults
from e2e.explore.run import evidence, facts
from e2e.explore.run.current_run import CurrentRun, current_run
from e2e.explore.run.run_record import current_fault, report_problem, run_record
from e2e.explore.verdicts import agreement
from e2e.explore.workloads.catalog import WORKLOADS
from e2e.explore.workloads.objects import Cancelled, Objects


def _run(name: str, run: CurrentRun) -> None:
    api_faults.begin()
    startup_faults.begin(run)
    errors.offer_general_faults()
    with omitted_fields.injected(run), Objects(run) as objects:
        try:
            WORKLOADS[name].steps(objects)
            with run_record() as record:
                is_whole = not (record.is_cancelled or record.has_lost_sources)
            # Without the optional fields, the API cannot know a volume's size or zone.
            if is_whole and current_fault() != omitted_fields.FAULT:
                agreement.check(run)
                facts.note_objects(run, "at the end")
        except Cancelled:
            pass
        except ApiError as error:
            with run_record() as record:
                if not (error.code == 404 and record.has_acted):  # The action deleted the object.
                    raise
        finally:
            evidence.save_events("events-before-cleanup", run, [])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=WORKLOADS)
    parser.add_argument("namespace")
    options = parser.parse_args()
    try:
        with current_run(options.namespace) as run:
            _run(options.name, run)
    except WaitTimeout as error:
        with run_record() as record:
            record.has_given_up = True
        sys.exit(str(error))
    except Exception as error:
        # Otherwise, a run that tested nothing would count as one that failed cleanly.
        report_problem("workload-error", repr(error))
        raise


if __name__ == "__main__":
    main()
