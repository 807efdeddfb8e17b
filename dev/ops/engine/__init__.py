"""The Pulumi program without the Pulumi CLI: `builtin_engine` deploys it, and `listing` only lists its resources."""
