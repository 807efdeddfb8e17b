"""The settings: their types, their rules, and how they are read from the config or from the component's arguments."""
