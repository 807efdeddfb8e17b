"""Mutation tests: if one of the rules is left out, the simulation must find a violation.

`python -m tests.app.controller.mutations` prints a seed that exposes each mutation, in the format of KNOWN_SCHEDULES.
"""

import inspect
import sys
from types import ModuleType
from unittest.mock import patch

import controller.controller
import controller.decide
from controller import bootstrap, corruption, maintenance, observation, reconcile, revision_check, rollout
from controller.decide import decide
from tests.app.controller import scripts
from tests.app.controller.explore import explore
from tests.app.controller.simulation import Rules

# Rules that are disabled through a flag of `simulation.Rules`.
FLAGS = {
    "the record is written by compare-and-set": "compares_when_writing",
    "etcd's list is changed only if it is still as observed": "compares_lists",
    "a data dir is activated only when it is complete": "activates_when_complete",
    "members don't compare their data when they start": "starts_without_comparing",
    "a killed program does not mean damaged data": "distinguishes_kills_from_damage",
}

# Rules that are disabled by editing the source. Each entry has the module, a source fragment, and its replacement.
SOURCE_EDITS = {
    "members are observed after the record was read": (
        controller.controller,
        "        decision = decide(",
        "        record, config_map = self._kubernetes.read_record()\n        decision = decide(",
    ),
    "a controller acts only if it has written the record": (
        controller.controller,
        "return  # another controller or a person has written the record meanwhile",
        "pass",
    ),
    "members that don't answer may have data": (
        bootstrap,
        "len(self.without_data & self.record.voters)",
        "len((self.without_data | self.not_answering) & self.record.voters)",
    ),
    "data of revision 0 don't count": (bootstrap, "if source.data.revision > 0", ""),
    "data of an older epoch don't count": (bootstrap, " or member_facts.data.epoch < self.record.epoch", ""),
    "a seed may begin its epoch until its pod is replaced": (bootstrap, "if record.seed_pod_uid and", "if False and"),
    "before a restore, a majority puts its data aside": (
        bootstrap,
        "        if not self.record.voters:\n",
        "        if self.is_reset_requested:\n            return True\n        if not self.record.voters:\n",
    ),
    "if half of the voters are left, one gives up its data": (
        bootstrap,
        "frozenset([min(with_data)]) if is_half else frozenset()",
        "frozenset()",
    ),
    "without a record, an epoch begins only if nobody has data": (
        bootstrap,
        "        if not self.record.voters:\n            return not",
        "        if False:\n            return not",
    ),
    "an epoch begins empty only if all members answer": (
        bootstrap,
        "    if not_answering := situation.not_answering | (",
        '    return ""\n    if not_answering := situation.not_answering | (',
    ),
    "the next epoch waits for backup": (
        bootstrap,
        "if backup is not None or situation.request is not None else",
        "if True else",
    ),
    "an epoch's number is higher than that of all data": (
        bootstrap,
        ", *known_epochs]) + 1",
        "]) + 1",
    ),
    "a manual request lasts until its epoch answers": (
        bootstrap,
        "        seed_pod_uid=facts.members[seed].pod_uid,\n",
        "        seed_pod_uid=facts.members[seed].pod_uid,\n        request=None,\n",
    ),
    "an epoch does not begin empty while the bucket may have a count": (
        bootstrap,
        "if backup.bucket.may_have_count:",
        "if False:",
    ),
    "the bucket delays no epoch that has data": (
        bootstrap,
        "if source.name or situation.is_merge:",
        "if (source.name and not (backup and backup.bucket.may_have_count)) or situation.is_merge:",
    ),
    "an epoch's number is higher than the bucket's": (bootstrap, "facts.bucket.last_epoch, ", ""),
    "members wait if the count has gone on without them": (
        bootstrap,
        "if situation.awaits_merge:",
        "if False:",
    ),
    "another history may have the same epoch": (
        bootstrap,
        "last_epoch >= self.record.epoch",
        "last_epoch > self.record.epoch",
    ),
    "no epoch begins by itself beside another history": (bootstrap, " or self.is_quorum_lost)", ")"),
    "members wait for a request that can't be carried out": (
        bootstrap,
        "(self.request is None or self.lacks_source)",
        "self.request is None",
    ),
    "members wait until backup has read its bucket": (bootstrap, "if facts.bucket.is_awaited:", "if False:"),
    "members go on waiting if backup does not answer": (
        observation,
        "            last_bucket=self._last_bucket,\n",
        "",
    ),
    "a restore merges the other history": (bootstrap, "        merge=situation.is_merge,\n", ""),
    "voters get pods even without a quorum": (controller.decide, "0 < kubernetes.replicas < needed", "False"),
    "data on a restored volume are put aside": (controller.decide, "restored.items() if member_facts.data}", "{}}"),
    "a member that runs on a restored volume is restarted": (
        controller.decide,
        "if member not in orders)",
        "if False)",
    ),
    "an epoch from restored volumes waits for all members": (
        bootstrap,
        "situation.has_restored_volumes and situation.not_answering",
        "False",
    ),
    "an epoch from restored volumes skips a number": (bootstrap, "epoch += 1", "pass"),
    "an empty volume is not a restored one": (bootstrap, "(member_facts.data or member_facts.aside)", "True"),
    "an epoch begins without the claims of the last one": (bootstrap, "        claim_uids={},\n", ""),
    "the record keeps a voter's first claim": (reconcile, " | dict(record.claim_uids)", ""),
    "the record forgets the claim of a learner": (reconcile, " if member not in learners}", "}"),
    "the record keeps the claim of a removed member": (reconcile, "member not in learners}", "member in voters}"),
    "a member whose etcd always fails is replaced": (reconcile, "member in kubernetes.crashing or listed", "listed"),
    "a member whose data differ from the majority's is replaced": (reconcile, " or listed.id in quorum.corrupt", ""),
    "a pod that waits for a node is not deleted": (
        reconcile,
        "(member_facts is not None and member_facts.has_volume)",
        "member in facts.kubernetes.pod_uids",
    ),
    "members with wrong data are removed first": (reconcile, "listed.id not in quorum.corrupt, ", ""),
    "a dead member is not promoted": (reconcile, "listed.is_healthy and not listed.is_voter", "not listed.is_voter"),
    "an alarm is cleared when its member was removed": (
        maintenance,
        "if unlisted_ids != {0} else ()",
        "if False else ()",
    ),
    "the controller names the member that etcd can't": (
        corruption,
        "if damaged := _outvoted(",
        "if damaged := [] and (",
    ),
    "only a majority outvotes a member": (corruption, "2 * votes <= voter_count", "False"),
    "another revision is a difference": (corruption, "return True  # damage", "return False  # damage"),
    "only hashes of the same writes are compared": (corruption, "not _cover_same_writes(hashes, clients)", "False"),
    "a revision that is reported under an alarm may be outdated": (
        corruption,
        "not _cover_same_writes(hashes, clients)",
        "any(each.revision != voters[member].revision for member, each in hashes.items())",
    ),
    "a compaction is no difference": (corruption, "own.compacted_revision == common.compacted_revision and ", ""),
    "an alarm is cleared only if all voters agree": (corruption, "elif is_unanimous:", "else:"),
    "a compaction's hash can show deleted damage": (corruption, "hash(current.compacted_revision)", "hash()"),
    "a compaction follows a cleared alarm": (corruption, "clients[first].compact(current.revision)", "pass"),
    "an alarm that returns is a new one": (corruption, "self._compared.clear()  # a check", "# a check"),
    "no learner is promoted while the damaged member is unknown": (
        reconcile,
        "    if quorum.corrupt == {0}:\n        return None",
        "    if False:\n        return None",
    ),
    "the controller compares the revisions": (revision_check, "self._thread.start()", "pass"),
    "only a later read can show a lower revision": (
        revision_check,
        "later = self._read_receipts(voters)",
        "later = earlier",
    ),
    "revisions of another cluster or member prove nothing": (
        revision_check,
        "(read.header.cluster_id, read.header.member_id) == (status.cluster, status.member)",
        "True",
    ),
    "a diverged revision ends the epoch": (reconcile, "len(revisions) > 1", "False"),
    "equal revisions must have equal receipts": (revision_check, "later.kvs != earlier.kvs", "False"),
    "the controller's finding ends the epoch": (reconcile, "facts.diverged_cluster_id == quorum.cluster_id", "False"),
    "the record remembers that revisions have diverged": (reconcile, " or record.divergence.epoch == quorum.epoch", ""),
    "without a majority, diverged revisions end no epoch": (reconcile, "quorum.corrupt.isdisjoint(voters)", "False"),
    "the majority's data come before newer ones": (bootstrap, "self.is_of_majority, ", ""),
    "replicas don't compare diverged revisions": (bootstrap, "source.data.epoch == record.divergence.epoch", "False"),
    "an update first replaces members that are down": (rollout, "if down := outdated -", "if down := set() -"),
    "an update replaces one member that is down at a time": (rollout, "if stopping - serving or", "if"),
    "an update replaces one member that serves at a time": (rollout, "if stopping or updated", "if updated"),
    "an update that breaks members does not continue": (
        rollout,
        "not all(_works(member, facts, starting) for member in updated)",
        "False",
    ),
    "a member without a pod may be the update's fault": (
        rollout,
        "members - rollout.outdated,",
        "(members & facts.kubernetes.pod_uids.keys()) - rollout.outdated,",
    ),
    "a member that is about to start may still fail": (rollout, "member in starting or ", ""),
    "a member that has failed does not work": (rollout, " or member in facts.kubernetes.last_failures", ""),
    "an update continues while a member waits for data": (
        rollout,
        " or not (member in starting or member in facts.kubernetes.last_failures)",
        "",
    ),
    "an updated member must serve": (rollout, "(serving & rollout.ready)", "rollout.ready"),
    "an updated member must be ready": (rollout, "(serving & rollout.ready)", "serving"),
    "an update waits while members are added": (
        rollout,
        " or facts.voter_count != facts.kubernetes.members_wanted",
        "",
    ),
    "a member that the quorum needs is not updated": (
        rollout,
        "facts.voter_count == 1 or _is_spare(member, staying, facts)",
        "True",
    ),
    "a member that is stopping on a lost node is no help": (
        rollout,
        "staying = serving - rollout.terminating",
        "staying = serving",
    ),
    "a single member is updated": (rollout, "facts.voter_count == 1 or ", ""),
    "the leader is updated last": (rollout, "(member == facts.leader, member)", "member"),
    "a member that serves is not down": (rollout, "- facts.may_serve", "- (rollout.ready - facts.expired)"),
    "an expired member is down although it is ready": (rollout, "- facts.may_serve", "- rollout.ready - serving"),
    "an expired member is not taken for a lost one": (bootstrap, " - situation.facts.expired", ""),
    "during an election, no member counts as down": (rollout, "- facts.may_serve", "- serving"),
    "a member on a lost node may still serve": (rollout, " - rollout.on_lost_nodes", ""),
    "a member that the quorum needs does not stop": (rollout, "if _is_spare(member, serving, facts)", "if True"),
    "an unready member does not stand in for a ready one": (rollout, "serving & ready if", "serving if"),
    "members that are stopping don't count for the quorum": (
        rollout,
        "serving - (facts.kubernetes.rollout.terminating - asking)",
        "serving",
    ),
    "no member stops during an election": (rollout, "asking - ready", "asking"),
    "a ready member may be healthy": (rollout, "serving | ready", "serving"),
    "a single member may stop": (
        rollout,
        "facts.kubernetes.replicas == 0 or facts.kubernetes.members_wanted == 1",
        "False",
    ),
}

SCRIPTS = {
    "etcd's list is changed only if it is still as observed": scripts.late_membership_change,
    "a seed may begin its epoch until its pod is replaced": scripts.late_order_to_begin,
    "the controller names the member that etcd can't": scripts.restart_before_check,
    "only a majority outvotes a member": scripts.volume_lost_during_alarm,
    "another revision is a difference": scripts.diverged_revision,
    "only hashes of the same writes are compared": scripts.write_between_hashes,
    "a revision that is reported under an alarm may be outdated": scripts.lagging_hash,
    "a compaction is no difference": scripts.compaction_between_hashes,
    "an alarm is cleared only if all voters agree": scripts.volume_lost_during_alarm,
    "a compaction's hash can show deleted damage": scripts.late_hash_of_deleted_damage,
    "a compaction follows a cleared alarm": scripts.restart_after_deleted_damage,
    "an alarm that returns is a new one": scripts.alarm_returns_at_once,
    "no learner is promoted while the damaged member is unknown": scripts.volume_lost_during_alarm,
    "the controller compares the revisions": scripts.skipped_by_etcd,
    "only a later read can show a lower revision": scripts.writes_between_reads,
    "revisions of another cluster or member prove nothing": scripts.restore_between_reads,
    "a diverged revision ends the epoch": scripts.controller_dies_after_its_alarm,
    "equal revisions must have equal receipts": scripts.revisions_meet_again,
    "the controller's finding ends the epoch": scripts.revisions_meet_again,
    "the record remembers that revisions have diverged": scripts.revisions_meet_again,
    "without a majority, diverged revisions end no epoch": scripts.all_members_differ,
    "the majority's data come before newer ones": scripts.skipped_by_etcd,
    "replicas don't compare diverged revisions": scripts.all_members_differ,
}
FOUND_AT_RANDOM = [rule for rule in [*FLAGS, *SOURCE_EDITS] if rule not in SCRIPTS]

# For each rule, the seed of a schedule that finds a violation without that rule. When the simulation changes, these
# seeds stop working, and the tests search for minutes. In that case, run this program, and paste its output here.
KNOWN_SCHEDULES = {
    "members are observed after the record was read": "1 145716",
    "the record is written by compare-and-set": "1 365",
    "a controller acts only if it has written the record": "1 1352",
    "a data dir is activated only when it is complete": "1 14",
    "members don't compare their data when they start": "1 400",
    "a killed program does not mean damaged data": "1 33125",
    "members that don't answer may have data": "1 11",
    "data of revision 0 don't count": "1 18631",
    "data of an older epoch don't count": "1 3993",
    "before a restore, a majority puts its data aside": "1 11",
    "if half of the voters are left, one gives up its data": "1 347",
    "without a record, an epoch begins only if nobody has data": "1 1938",
    "an epoch begins empty only if all members answer": "1 923",
    "the next epoch waits for backup": "2 840370",
    "an epoch's number is higher than that of all data": "1 190",
    "a manual request lasts until its epoch answers": "1 11",
    "an epoch does not begin empty while the bucket may have a count": "1 28",
    "the bucket delays no epoch that has data": "1 12",
    "an epoch's number is higher than the bucket's": "1 49",
    "members wait if the count has gone on without them": "1 2",
    "another history may have the same epoch": "1 5",
    "no epoch begins by itself beside another history": "1 4573",
    "members wait for a request that can't be carried out": "1 96",
    "members wait until backup has read its bucket": "1 2",
    "members go on waiting if backup does not answer": "1 96",
    "a restore merges the other history": "1 2",
    "voters get pods even without a quorum": "500781 16582",
    "data on a restored volume are put aside": "1 12",
    "a member that runs on a restored volume is restarted": "1 52",
    "an epoch from restored volumes waits for all members": "1 12",
    "an epoch from restored volumes skips a number": "1 12",
    "an empty volume is not a restored one": "1 26",
    "an epoch begins without the claims of the last one": "1 3",
    "the record keeps a voter's first claim": "1 18",
    "the record forgets the claim of a learner": "1 1",
    "the record keeps the claim of a removed member": "985379 29416",
    "a member whose etcd always fails is replaced": "1 65",
    "a member whose data differ from the majority's is replaced": "1 182",
    "a pod that waits for a node is not deleted": "1 53",
    "members with wrong data are removed first": "1 12638",
    "a dead member is not promoted": "1 73",
    "an alarm is cleared when its member was removed": "1 53",
    "an update first replaces members that are down": "1 10",
    "an update replaces one member that is down at a time": "1 29",
    "an update replaces one member that serves at a time": "1 162",
    "an update that breaks members does not continue": "1 29",
    "a member without a pod may be the update's fault": "1 124",
    "a member that is about to start may still fail": "1 555",
    "a member that has failed does not work": "1 74",
    "an update continues while a member waits for data": "1 26",
    "an updated member must serve": "1 617",
    "an updated member must be ready": "1 15",
    "an update waits while members are added": "1 1655",
    "a member that the quorum needs is not updated": "1 733",
    "a member that is stopping on a lost node is no help": "1 2801",
    "a single member is updated": "1 32",
    "the leader is updated last": "1 3",
    "a member that serves is not down": "1 85",
    "during an election, no member counts as down": "1 34",
    "a member on a lost node may still serve": "1 59",
    "a member that the quorum needs does not stop": "1 69",
    "an unready member does not stand in for a ready one": "1 23",
    "members that are stopping don't count for the quorum": "1 236",
    "no member stops during an election": "1 114",
    "a ready member may be healthy": "1 229",
    "a single member may stop": "1 0",
}


def rules_without(rule):
    """Return the simulation's rules with the given rule disabled."""
    if rule in FLAGS:
        return Rules(**{FLAGS[rule]: False})
    module, original, replacement = SOURCE_EDITS[rule]
    source = inspect.getsource(module)
    assert source.count(original) == 1, f"{module.__name__} does not contain the source of {rule!r} once"
    mutant = ModuleType(module.__name__)
    with patch.dict(sys.modules, {module.__name__: mutant}):  # dataclasses look up their module in sys.modules
        exec(compile(source.replace(original, replacement), module.__file__, "exec"), mutant.__dict__)
    if module is maintenance:
        return Rules(maintenance=mutant.Maintenance)
    if module is corruption:
        return Rules(corruption=mutant)
    if module is revision_check:
        return Rules(revision_check=mutant)
    if module is observation:
        return Rules(observer=mutant.Observer)
    if module is controller.decide:
        return Rules(decide=mutant.decide)
    if module is controller.controller:
        return Rules(controller=mutant)
    name = module.__name__.rpartition(".")[2]

    def decide_without(*arguments):
        with patch.object(controller.decide, name, mutant if module is rollout else getattr(mutant, name)):
            return decide(*arguments)

    return Rules(decide=decide_without)


def find_violation(rule):
    """Return the seed of a schedule that fails only when this rule is disabled, and the violation that it finds."""
    mutated_rules = rules_without(rule)
    for seed in (KNOWN_SCHEDULES.get(rule, "1 0"), *(f"1 {number}" for number in range(20_000))):
        violation, _ = explore([seed], mutated_rules)
        if violation and not explore([seed])[0]:
            return seed, violation
    return None, "nothing found"


def main():
    for rule in FOUND_AT_RANDOM:
        seed, violation = find_violation(rule)
        print(f'    "{rule}": "{seed}",  # {violation}', flush=True)


if __name__ == "__main__":
    main()
