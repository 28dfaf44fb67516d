"""How `explore` reads the flags of `go test`. tests/go/test_explore.py runs real commands."""

import shlex

import pytest

from mockdriver.explore.go_test import NotReplaceable, split_flags


@pytest.mark.parametrize(
    ("words", "build", "test"),
    [
        ("./...", [], []),
        ("-race -tags a,b ./x -v", ["-race", "-tags=a,b"], ["-test.v"]),
        ("--run 'A|B' -test.short=false", [], ["-test.run=A|B", "-test.short=false"]),
        ("-ldflags '-X a=b' -count 2 -json -coverprofile c.out", ["-ldflags=-X a=b"], []),
        ("-run -v", [], ["-test.run=-v"]),
        (". -ginkgo.focus=a -args -race x", [], ["-ginkgo.focus=a", "-race", "x"]),
    ],
)
def test_flags_go_to_the_build_or_to_the_binary(words, build, test):
    assert split_flags(shlex.split(words)) == (build, test)


@pytest.mark.parametrize("words", ["-exec sudo", "-C dir", ". -kubeconfig x", "a_test.go", "--"])
def test_anything_else_is_not_guessed_at(words):
    with pytest.raises(NotReplaceable):
        split_flags(shlex.split(words))
