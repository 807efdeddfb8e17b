"""The config's keys whose values no message quotes, and that belong on no command line.

They are apart from `settings`, because importing Pulumi would delay each `make` command by a second.
"""

BUCKET_KEYS = ("offsiteAccessKeyId", "offsiteSecretAccessKey")
SECRET_KEYS = ("registryPassword", *BUCKET_KEYS)
