"""The keys that the server and the app add to waitress's WSGI environment."""

from typing import Any

Environ = dict[str, Any]

# The request's arrival time (time.monotonic), and its parse error if any.
ARRIVED = "counter.arrived"
PARSE_ERROR = "counter.parse_error"

# The key for the name of the request's client, once it is identified. The name is "" if the config has no `clients`.
CLIENT_NAME = "counter.client_name"

# The key for fields that a handler adds to the request's debug log line.
LOG_FIELDS = "counter.log_fields"

# See `Parser.misspelled_key_header`.
MISSPELLED_KEY_HEADER = "counter.misspelled_key_header"
