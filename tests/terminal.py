"""A fake user at a terminal."""

import sys
from types import SimpleNamespace

import pytest


def answer_questions(monkeypatch: pytest.MonkeyPatch, answer: str) -> list[str]:
    """Answer every prompt with `answer`. Returns a list that collects the prompts as they are shown."""
    questions: list[str] = []

    def fake_input(question: str) -> str:
        questions.append(question)
        return answer

    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", fake_input)
    return questions
