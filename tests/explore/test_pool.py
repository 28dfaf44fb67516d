"""The pool runs tasks in order, and takes them only as it needs them."""

from contextlib import nullcontext
from itertools import count, islice

from mockdriver.explore.pool import Pool


def test_endless_tasks_are_not_queued_in_advance():
    numbers = count()
    tasks = (lambda _, number=number: number for number in numbers)

    with Pool(lambda _: nullcontext(), 2) as pool:
        results = list(islice(pool.map(tasks), 100))

    assert results == list(range(100))
    assert next(numbers) < 200
