"""Plays a story, the list of steps in a scenario file, and checks each step's expectations."""

from mockdriver.play.player import StepResult, play

__all__ = ["StepResult", "play"]
