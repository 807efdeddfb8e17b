"""A fake user at a terminal."""

import sys
from types import SimpleNamespace

import pytest


def answer_questions(monkeypatch: pytest.MonkeyPatch, *answers: str) -> list[str]:
    """Answer the prompts in turn, repeating the last answer. Returns a list that collects the prompts."""
    questions: list[str] = []

    def fake_input(question: str) -> str:
        questions.append(question)
        return answers[min(len(questions), len(answers)) - 1]

    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", fake_input)
    return questions
