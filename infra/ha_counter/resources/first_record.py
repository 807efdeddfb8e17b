"""The stack's memory that it has had a count, which puts a deployment on hold if it begins empty again.

After the loss of a namespace, the cluster can't tell such a deployment from a first one. But the controller's record
has been created again then, with a new UID. A Stash keeps the first UID until the stack is destroyed or forgotten, even
through a refresh.
"""

import pulumi
from pulumi_kubernetes.core import v1 as core

from ha_counter.resources.shared import SharedArgs, unprotected


def first_record_uid(shared: SharedArgs, record: core.ConfigMap) -> pulumi.Output[str]:
    """Declare the Stash. Return the UID of the only record with which an empty deployment may count at once.

    No record has that UID with the setting `strict`, in manifests, or if release 2.0.0 has stashed `True`.
    """
    provider = shared.opts.provider
    assert provider is not None
    # Through the provider, the Stash is forgotten together with `fixed-settings`, even if a refresh has dropped the
    # record.
    opts = pulumi.ResourceOptions(parent=shared.opts.parent, depends_on=[provider], ignore_changes=["input"])
    stash = pulumi.Stash(
        "count-deployed", input=record.metadata.uid.apply(lambda uid: uid or ""), opts=unprotected(opts)
    )
    return pulumi.Output.all(shared.settings["hold"], stash.output).apply(
        lambda both: "" if both[0] == "strict" else str(both[1])
    )
