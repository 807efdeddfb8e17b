"""etcd's users and their permissions. Users have no passwords: etcd identifies them by their certificate's common name.

Source: https://etcd.io/docs/v3.6/op-guide/authentication/rbac/
"""

from contextlib import suppress

from aetcd import rpc
from aetcd.rpc import Permission

from etcd import keys
from etcd.channel import call
from etcd.errors import EtcdRefusedError
from etcd.operations import prefix_request
from service.tls import BACKUP_ROLE, CONTROLLER_ROLE, COUNTER_ROLE, MEMBER_ROLE

# etcd's built-in role with all permissions. The backup service needs it for snapshots, and the controller needs it for
# membership changes.
_ROOT = "root"
_ROLES = {MEMBER_ROLE: _ROOT, BACKUP_ROLE: _ROOT, CONTROLLER_ROLE: _ROOT, COUNTER_ROLE: COUNTER_ROLE}

_PREFIXES = (
    keys.TOTAL_PREFIX,
    keys.RECEIPT_PREFIX,
    keys.RESULT_PREFIX,
    keys.VIEW_PREFIX,
    # Prefixes of storage format 1, which replicas need in order to migrate the count.
    b"c/",
    b"o/",
)
_KEYS = (keys.AGES, keys.EPOCH, keys.RESUMED, b"count-epoch")


def set_up_users(auth: rpc.AuthStub) -> None:
    """Enable authentication, and give replicas only the permissions they need. Existing users and roles are kept.

    No client with a certificate is rejected during the setup. Raises EtcdError.
    """
    missing = _missing_permissions(auth)
    for role in (_ROOT, COUNTER_ROLE):
        with suppress(EtcdRefusedError):  # it exists already
            call(auth.RoleAdd, rpc.AuthRoleAddRequest(name=role))
    for permission in missing:
        call(auth.RoleGrantPermission, rpc.AuthRoleGrantPermissionRequest(name=COUNTER_ROLE, perm=permission))
    for user, role in _ROLES.items():
        with suppress(EtcdRefusedError):  # it exists already
            call(auth.UserAdd, rpc.AuthUserAddRequest(name=user, options={"no_password": True}))
        call(auth.UserGrantRole, rpc.AuthUserGrantRoleRequest(user=user, role=role))
    call(auth.AuthEnable, rpc.AuthEnableRequest())


def _missing_permissions(auth: rpc.AuthStub) -> list[Permission]:
    """Return the key permissions that the counter role needs, but does not currently have."""
    ranges = [prefix_request(prefix) for prefix in _PREFIXES]
    wanted = [
        *(Permission(permType=Permission.READWRITE, key=each.key, range_end=each.range_end) for each in ranges),
        *(Permission(permType=Permission.READWRITE, key=key) for key in _KEYS),
        Permission(permType=Permission.READ, key=keys.WATCHED_RANGE[0], range_end=keys.WATCHED_RANGE[1]),
    ]
    try:
        role = call(auth.RoleGet, rpc.AuthRoleGetRequest(role=COUNTER_ROLE))
    except EtcdRefusedError:
        return wanted
    return [permission for permission in wanted if permission not in role.perm]
