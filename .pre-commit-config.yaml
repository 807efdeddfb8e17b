# After `pre-commit install`, every commit runs `make lint`. The linters' versions are pinned only in requirements.txt.
repos:
  - repo: local
    hooks:
      - id: lint
        name: make lint
        entry: make lint
        language: system
        pass_filenames: false
