"""The controller's HTTP interface: members ask how to start, and whether they may stop."""

import falcon

from controller.waiting_members import WaitingMembers
from member import messages
from member.messages import MessageError
from service.falcon_app import new_app


def create_app(waiting_members: WaitingMembers) -> falcon.App[falcon.Request, falcon.Response]:
    return new_app(
        {
            "/members/{number:int}": MemberResource(waiting_members),
            "/members/{number:int}/stop": StopResource(waiting_members),
        }
    )


class MemberResource:
    """`POST /members/N`: a member that has not started etcd yet reports its data, and gets an order."""

    def __init__(self, waiting_members: WaitingMembers) -> None:
        self._waiting_members = waiting_members

    def on_post(self, request: falcon.Request, response: falcon.Response, number: int) -> None:
        del number  # the report also contains the member's number
        try:
            report = messages.parse_report(request.bounded_stream.read())
        except MessageError as error:
            raise falcon.HTTPBadRequest(description=str(error)) from None
        order = self._waiting_members.wait_for_order(report)
        if order is None:
            raise falcon.HTTPServiceUnavailable(
                description="The controller has not decided yet. Retry the request.", retry_after=1
            )
        response.data = messages.encode_order(order)


class StopResource:
    """`POST /members/N/stop?pod=UID`: a member whose pod is being deleted asks for permission to stop.

    The response is `{"may_stop": true}` as soon as the other members no longer need this member. If that does not
    happen within a few seconds, the response is `{"may_stop": false}`, and the member has to retry.
    """

    def __init__(self, waiting_members: WaitingMembers) -> None:
        self._waiting_members = waiting_members

    def on_post(self, request: falcon.Request, response: falcon.Response, number: int) -> None:
        response.media = {
            "may_stop": self._waiting_members.wait_for_permission(number, request.get_param("pod", required=True))
        }
