"""The member's launcher. It reports the member's data to the controller, and follows orders until etcd may start."""

import errno
import time
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from member import command, joining, messages, seeding
from member.data_dir import DataDir, epoch_of, revision_in
from member.messages import (
    ASIDE_DATA,
    CONTROLLER_TIMEOUT,
    OWN_DATA,
    UNKNOWN_REVISION,
    Begin,
    DataVersion,
    Join,
    MessageError,
    Order,
    Report,
    SetAside,
    Start,
    Wait,
)
from member.settings import MemberSettings
from member.standalone_etcd import BadDataError, DataOperationError, etcd_version
from service import web
from service.web import WebError

_RETRY_INTERVAL = 0.2

# A data dir has this file until the leader's data have arrived. After an interrupted join, the controller may send the
# order `Start`, which does not say that the member is still joining.
_JOINING_FLAG = "joining"

# Errors that mean that the volume or its quota is full. They are retried, because they go away once space is freed.
_FULL_VOLUME_ERRORS = (errno.ENOSPC, errno.EDQUOT)

# After a restore has run out of space, another attempt is worthwhile once this many more bytes are free.
_MIN_FREED_BYTES = 16 << 20


class _Shortage(NamedTuple):
    """A restore that has run out of space: its source, the free bytes afterwards, and the error message."""

    source: str
    free_bytes: int
    problem: str


class Launcher:
    """A member that waits for the controller's order to start etcd."""

    def __init__(self, member: MemberSettings) -> None:
        self._member = member
        self._data_dir = DataDir(member.data_dir)
        self._reports_revisions = False
        self._problem = ""
        self._shortage: _Shortage | None = None
        self._last_answer_at = time.monotonic()
        self._last_text = ""

    def wait_for_etcd_command(self) -> list[str]:
        """Follow orders until etcd may start. Returns its command line. Raises OSError if the volume can't be used."""
        self._data_dir.remove_leftovers()
        while True:
            try:
                if arguments := self._execute(self._request_order()):
                    return arguments
            except (DataOperationError, WebError, OSError) as error:
                if isinstance(error, OSError) and not _is_full_volume(error):
                    raise
                # Retry within this process. If the process exited, Kubernetes would back off longer before each
                # restart.
                self._problem = str(error)
                self.log(self._problem)
            time.sleep(_RETRY_INTERVAL)

    def finish_join(self, etcd_command: list[str]) -> None:
        """Receive the leader's data, if this member still lacks them. Raises like `joining.receive_data`."""
        flag = self._data_dir.path / _JOINING_FLAG
        if flag.exists():
            joining.receive_data(etcd_command)
            flag.unlink()
            self.log("received the leader's data: restarting etcd to index them")

    def log(self, text: str) -> None:
        """Print a message, unless it is the same as the previous message."""
        if text != self._last_text:
            print(text, flush=True)  # `exec` drops buffered output
        self._last_text = text

    def _request_order(self) -> Order:
        """Report to the controller, and return its order. Raises DataOperationError and OSError.

        If the controller has not answered for CONTROLLER_TIMEOUT seconds, a member that has data starts etcd on its
        own, so that counting does not depend on the controller. This is safe, because members of a past epoch can't
        form a quorum. The drawback is that a restore has to stop such a member again.
        """
        member, data_dir = self._member, self._data_dir
        data, aside = self._data_version(data_dir.path), self._data_version(data_dir.aside)
        report = Report(member.number, member.pod_uid, data, aside, self._problem, etcd_version())
        if self._shortage and data_dir.free_bytes() < self._shortage.free_bytes + _MIN_FREED_BYTES:
            report = replace(report, trouble=self._shortage.problem, no_space_for=self._shortage.source)
        url = f"{member.controller_url}/members/{member.number}"
        try:
            order = messages.parse_order(
                web.call(url, CONTROLLER_TIMEOUT, member.identity, messages.encode_report(report))
            )
        except (WebError, MessageError) as error:
            can_start = report.data is not None and time.monotonic() - self._last_answer_at > CONTROLLER_TIMEOUT
            return Start() if can_start else Wait(str(error))
        self._last_answer_at = time.monotonic()
        self._problem = ""  # the controller now knows why its previous order failed
        # The controller may need the revisions to see which member has the newest data.
        self._reports_revisions |= isinstance(order, Wait)
        return order

    def _data_version(self, data_dir: Path) -> DataVersion | None:
        """Return the version of the data in a data dir, or None if the data dir has no data."""
        epoch = epoch_of(data_dir)
        if epoch is None:
            return None
        try:
            return DataVersion(epoch, revision_in(data_dir) if self._reports_revisions else UNKNOWN_REVISION)
        except DataOperationError as error:
            problem = f"{data_dir} can't be read: {error}"
            self.log(problem)
            if isinstance(error, BadDataError):
                return DataVersion(epoch, 0)  # damaged data count as the oldest data of their epoch
            self._problem = problem
            return DataVersion(epoch, UNKNOWN_REVISION)

    def _execute(self, order: Order) -> list[str]:
        """Execute an order. Returns etcd's command line if etcd may start now, else an empty list.

        Raises DataOperationError, WebError and OSError.
        """
        match order:
            case Wait(why):
                self.log(f"etcd is not started yet: {why}")
            case SetAside():
                self._data_dir.set_aside()
                self.log("moved the data to data.old, because this member's data will be replaced")
            case Start():
                self._data_dir.make_space_for_etcd(self._member.quota)
                # Don't start etcd on a full volume, where it would fail.
                if self._data_dir.is_full():
                    raise OSError(errno.ENOSPC, "its volume is full. etcd starts as soon as 64 MiB are free")
                return command.for_member(self._member)
            case Join(epoch, members):
                (self._data_dir.make_new() / _JOINING_FLAG).touch()
                self._data_dir.activate_new(epoch)
                self._data_dir.make_space_for_etcd(self._member.quota)
                self.log(f"joining the members {members} of epoch {epoch}")
                return command.for_member(self._member, existing_cluster=members)
            case Begin(epoch=epoch, source=source):
                self.log(f"beginning epoch {epoch} with {source or 'no data'}")
                self._begin_epoch(order)
                self._data_dir.make_space_for_etcd(self._member.quota)
                return command.for_member(self._member)
        return []

    def _begin_epoch(self, order: Begin) -> None:
        """Create the data dir of a new epoch. If space runs out, remember that, so that the controller waits."""
        try:
            seeding.begin_epoch(self._member, self._data_dir, order)
        except (DataOperationError, OSError) as error:
            if _is_full_volume(error) or self._data_dir.is_full():
                self._data_dir.remove_leftovers()
                source = ASIDE_DATA if order.source == OWN_DATA else order.source  # the data have been set aside
                self._shortage = _Shortage(source, self._data_dir.free_bytes(), str(error))
            raise


def _is_full_volume(error: Exception) -> bool:
    return isinstance(error, OSError) and error.errno in _FULL_VOLUME_ERRORS
