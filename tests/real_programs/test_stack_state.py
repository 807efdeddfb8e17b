"""The guard against a lost count reads the stack's state through the real Pulumi CLI's engine."""

from tests.docs.pages import ROOT
from tests.shell import PASSPHRASE

# The pinned CLI has no Stash, so a component with the same end of its URN stands in.
PROGRAM = f"""
import sys
import types
import pulumi

# Without the providers' packages, only single modules of the program can be imported.
package = sys.modules["ha_counter"] = types.ModuleType("ha_counter")
package.__path__ = [{str(ROOT / "infra/ha_counter")!r}]
from ha_counter.checks.stack_state import may_have_stash

pulumi.export("key", pulumi.Output.secret("a certificate's key"))
if pulumi.Config().get("declares"):
    pulumi.ComponentResource("test:index:Stash", "marker")
else:
    pulumi.export("was_there", may_have_stash("marker"))
"""


def test_stash_is_found_only_while_state_has_it(project, tmp_path):
    (project.folder / "program/__main__.py").write_text(PROGRAM)
    project.type("login", tmp_path.as_uri())

    def pulumi(*words):
        return project.type(*words, PULUMI_CONFIG_PASSPHRASE=PASSPHRASE)

    def was_there():
        pulumi("up", "--yes", "--refresh", "--config=declares=")
        return pulumi("stack", "output", "was_there").strip()

    pulumi("stack", "init", "dev")
    pulumi("up", "--yes", "--config=declares=yes")

    assert [was_there(), was_there()] == ["true", "false"]
