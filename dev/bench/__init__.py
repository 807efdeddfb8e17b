"""Benchmarks of the counter, and of other ways to count. `chaos` checks whether the counter stays exact."""
