"""Each recipe in docs/guides/what-to-test.md passes a correct CO, and fails a faulty one."""

from __future__ import annotations

import re
from contextlib import chdir, closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.docs.blocks import blocks_of, text_of
from tests.docs.recipes.orchestrator import HOUR_SECONDS, Client
from tests.docs.recipes.reader import CheckFailed, Reader
from tests.docs.recipes.virtual_server import Tasks, VirtualServer
from tests.docs.tables import tables

PAGE = "docs/guides/what-to-test.md"
RECIPES = {
    cells[0]: cells[2].split(". ")
    for _, cells in tables(PAGE)
    if len(cells) == 3 and cells[2] != "Steps"
}
VERIFY, VERIFY_KUBERNETES, CHECK_FAULTS = re.findall(
    r"`ctl (?!calls|reset)[^`]*`", text_of(PAGE).partition("\n## ")[0]
)

# Maps a part of each situation to the bugs that its recipe must catch.
BUGS = {
    "Both plugins": ["never sets the flag", "looks up the node first"],
    "out-of-band disk": ["subtracts its own volumes", "detaches an unknown disk"],
    "changes the limit": ["never raises the limit", "calls the node to refresh"],
    "refresh enabled": [
        "only refreshes periodically",
        "delays the refresh",
        "reports before it refreshes",
    ],
    "is published during": ["lists its volumes before", "never refreshes"],
    "volume is unpublished during": ["lists its volumes after"],
    "fails for a while": ["has no backoff", "never retries", "emits no Events"],
    "never returns": ["has no timeout"],
    "attach succeeds": [
        "subtracts a failed attach",
        "never undoes a failed attach",
        "tries another node",
    ],
    "still in use": ["ignores an error"],
    "wrong limit and zone": ["prefers the node's limit"],
    "does not support": ["ignores capabilities", "always calls the controller"],
    "Only the node plugin": ["ignores capabilities"],
    "cannot publish": ["emits no Events"],
    "CSIDriver sets": ["ignores attachRequired", "always calls the controller"],
    "becomes false": ["ignores attachRequired"],
    "is empty": ["accepts an empty ID"],
    "`node_id` changes": ["keeps the old registration"],
    "unchanged values": ["always writes", "never refreshes"],
    "does not exist": ["has no backoff", "never retries"],
    "`UNIMPLEMENTED`": ["retries final errors", "has no backoff"],
    "crashes": ["never retries"],
    "rate limits": ["refreshes all nodes at once", "never refreshes"],
    "No limit": ["treats no limit as 0"],
    "is negative": ["stores a negative limit"],
    "32 bits": ["overflows"],
    "exceed the limit": ["treats 0 as no limit", "stores a negative limit"],
    "omits": ["subtracts counts"],
    "three times": ["subtracts counts"],
    "still listed": ["detaches an unknown disk", "never raises the limit"],
    "another zone": ["accepts any zone", "never retries"],
    "zone changes": ["accepts any zone"],
    "No topology": ["requires a topology"],
    "not a valid label": ["accepts any zone"],
    "within one lookup": ["lists its volumes before and after"],
    "detach starts before": ["tracks only new detaches"],
    "is unregistered": ["stores a stale response"],
    "is recreated": ["stores a stale response"],
    "fails twice": ["never retries", "tries another node"],
    "refresh disabled": ["refreshes without a period"],
    "node is full": [
        "reports the last error",
        "loses its limit after an error",
        "stops refreshing after an error",
    ],
    "gets stuck": ["has no timeout"],
    "not ready": ["restores too early"],
    "CreateSnapshot response": ["retries with a new name"],
    "offline expansion": ["expands a volume in use"],
    "lacks capacity": ["has no backoff", "never retries"],
    "Node expansion": ["never retries", "unmounts after an error"],
    "unknown parameter": ["ignores an error"],
    "fails partway": ["never retries", "restarts the stream"],
    "data loss": ["emits no Events"],
    "storage backend": ["asks one node for all"],
}
KUBERNETES_DEVIATIONS = ("retries final errors", "expands a volume in use")
"""The bugs that `preset=kubernetes` tolerates."""


def bugs_of(situation):
    [bugs] = [bugs for part, bugs in BUGS.items() if part in situation]
    return bugs


def with_common_steps(recipe, verify):
    """Add the steps from the top of the page."""
    serve, *steps = recipe if "`serve" in recipe[0] else ["`serve`", *recipe]
    if not any(step.startswith("Register") for step in steps):
        steps.insert(0, "Register")
    return [serve, *steps, verify, CHECK_FAULTS]


def follow(recipe, bug=None, *, like_kubernetes):
    """Follow a recipe. A CO like Kubernetes retries after any error, and refreshes by itself."""
    tasks = Tasks()
    with (
        TemporaryDirectory() as directory,  # The path of tmp_path is too long for a socket.
        chdir(directory),
        tasks.runtime.working(),
        closing(VirtualServer(tasks, Path(directory))) as server,
        closing(tasks),
    ):
        for block in blocks_of(PAGE):
            if "file" in block.attributes:
                Path(block.attributes["file"]).write_text(block.text)
        # The page asks for a long period only to expose bugs. A correct CO must pass without it.
        is_periodic = like_kubernetes and (bug is None or "Refresh" in recipe)
        client = Client(server, bug, retries_any_error=like_kubernetes)
        reader = Reader(client, period_seconds=10 if is_periodic else HOUR_SECONDS)
        serve, *steps = with_common_steps(recipe, VERIFY_KUBERNETES if like_kubernetes else VERIFY)
        reader.follow(serve)
        if like_kubernetes:  # No recipe may count unrelated calls.
            tasks.start(client.probe_forever)
        for step in steps:
            reader.follow(step)


@pytest.mark.parametrize("like_kubernetes", [False, True], ids=["plain", "like-kubernetes"])
@pytest.mark.parametrize("situation", RECIPES)
def test_recipe_passes_a_correct_co(situation, like_kubernetes):
    follow(RECIPES[situation], like_kubernetes=like_kubernetes)


@pytest.mark.parametrize(
    ("situation", "bug"), [(situation, bug) for situation in RECIPES for bug in bugs_of(situation)]
)
def test_recipe_fails_a_faulty_co(situation, bug):
    with pytest.raises(CheckFailed):
        follow(RECIPES[situation], bug, like_kubernetes=bug not in KUBERNETES_DEVIATIONS)
