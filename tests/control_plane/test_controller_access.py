"""The controller's Kubernetes client, with the permissions that the Pulumi program grants to the controller's pod."""

from controller.decision import DeletePod, Scale
from tools.waiting import wait_for


def test_controller_reads_replaces_and_adds_pods(kubernetes_api):
    before = kubernetes_api.observe(3)
    assert before.pod_uids.keys() == {0, 1, 2}
    assert all(claim.has_volume for claim in before.claims.values())

    kubernetes_api.act(DeletePod(2, before.pod_uids[2]))
    wait_for(
        "etcd-2 is replaced",
        lambda: kubernetes_api.observe(3).pod_uids.get(2, before.pod_uids[2]) != before.pod_uids[2],
    )

    # Scaling fails with a conflict if Kubernetes has just updated the StatefulSet's status. Retry, as the controller
    # does.
    wait_for("etcd-3 is added", lambda: 3 in kubernetes_api.observe(3).pod_uids or scale_to_four(kubernetes_api))


def scale_to_four(kubernetes_api):
    kubernetes_api.act(Scale(4, kubernetes_api.observe(3).resource_version))
