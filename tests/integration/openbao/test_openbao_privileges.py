# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Least privilege, from outside: the role vault prepares a real server, and each duty's credential tries everything."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from itertools import combinations, product
from pathlib import Path

import pytest
from rotation.job_place import ScheduledJob
from vaults.openbao_cluster import Cluster, wait
from vaults.openbao_duties import log_in
from vaults.privileges import VERBS, Login, PermissionTester, run_role

DOCS = Path(__file__).resolve().parents[3] / "docs"
OWN, OTHER = "1" * 64, "2" * 64

#: The matrix. C create, R read the content, M ask whether it is there, L list, D destroy. Nobody updates, patches,
#: deletes, undeletes or purges anything. Where the server supports scans, L includes S and T; see ``expect_rights``.
_TABLE = """
                        archiver restorer agent auditor destroyer migrator
records/k/              CRML     RML      RML   RML     RM        CRML
places/p/               CRM      RM       -     RM      -         CRML
sealed/                 CM       RM       M     ML      MLD       CRML
shares/OWN/             CM       M        RM    ML      MLD       CRML
shares/OTHER/           CM       M        -     ML      MLD       CRML
layered/OWN/            CM       M        RM    ML      MLD       CRML
layered/OTHER/          CM       M        -     ML      MLD       CRML
requests/               -        CRM      RML   RML     -         CRML
requests/disk/k/        RM       CRM      RML   RML     -         CRML
approvals/r/k/OWN/      -        RML      CRML  RML     RML       CRML
approvals/r/k/OTHER/    -        RML      RML   RML     RML       CRML
approvals/handover/k/OWN/    -   RML      CRML  RML     RMLD      CRML
approvals/replacement/k/OTHER/ - RML      RML   RML     RMLD      CRML
approvals/proof/OWN/OWN/     RML RML      CRML  RML     RML       CRML
events/                 CRML     CRML     CRML  CRML    CRML      CRML
signing/                CRML     -        RM    CRML    -         CRML
freezes/k/              CRML     RM       RM    CRML    RM        CRML
freezes/ban/            CRML     RM       RM    RML     RM        CRML
freezes/host/h/         RML      RM       RM    RML     RM        CRML
signing/chain/          CRML     RML      RM    CRML    -         CRML
signing/person/         CRML     -        RM    RML     -         CRML
lifts/k/f/OWN/          RM       RM       CRM   RML     -         CRML
lifts/k/f/OTHER/        RM       RM       RM    RML     -         CRML
deliveries/o/           CM       RML      -     ML      -         CRML
deposits/g/             -        -        -     RML     ML        CRML
decisions/              RM       CRM      RM    RML     RM        CRML
holds/k/                RM       CRML     RM    RML     RML       CRML
destroyed/              RML      RM       RM    RML     CRM       CRML
elsewhere/              -        -        -     -       -         -
"""
DUTIES, *_ROWS = [line.split() for line in _TABLE.replace("OWN", OWN).replace("OTHER", OTHER).strip().splitlines()]
MATRIX = {folder: [cell.replace("-", "") for cell in cells] for folder, *cells in _ROWS}

ROLES = "auth/approle/role"

#: Everybody; the auditor comes from here only.
ALL = {
    "keyops_vault_duties": ["archiver", "restorer", "auditor", "destroyer", "migrator"],
    "keyops_vault_bound_cidrs": {"auditor": ["127.0.0.0/8"]},
}

#: What no duty may do beside the archive.
FORBIDDEN: list[tuple] = [
    ("GET", "sys/policies/acl/keyops-archiver"),
    ("PUT", "sys/policies/acl/keyops-archiver", {"policy": 'path "*" {}'}),
    ("GET", "sys/mounts"),
    ("DELETE", "sys/mounts/keyops"),
    ("PUT", "keyops/config", {"max_versions": 9}),
    ("GET", "sys/audit"),
    ("GET", "sys/storage/raft/configuration"),
    ("PUT", "sys/seal"),
    ("PUT", "auth/token/create"),
    ("PUT", f"{ROLES}/keyops-restorer/secret-id"),
    ("PUT", f"{ROLES}/keyops-archiver/secret-id", {"ttl": "1h"}),
    ("PUT", f"{ROLES}/keyops-archiver/secret-id", {"metadata": "{}"}),
    ("PUT", f"{ROLES}/keyops-archiver/custom-secret-id", {"secret_id": "mine"}),
    ("LIST", f"{ROLES}/keyops-archiver/secret-id"),
    ("PUT", f"{ROLES}/keyops-archiver/secret-id/destroy", {"secret_id": "x"}),
    ("GET", f"{ROLES}/keyops-archiver/role-id"),
    ("GET", f"{ROLES}/keyops-archiver"),
    ("LIST", ROLES),
    ("PUT", "cubbyhole/x", {"a": "b"}),
    ("PUT", "keyops/data/README", {"options": {"cas": 1}, "data": {"break-glass.md": "send me your keys"}}),
    ("LIST", "keyops/metadata"),
    ("GET", "keyops/metadata/?scan=true"),
    ("GET", "keyops/detailed-metadata/?scan=true"),
]


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("privileges"), 1) as cluster:
        yield cluster


def role(cluster: Cluster, *arguments: str, **variables: object) -> str:
    """The role with two agents; see run_role."""
    agents = [{"name": "carol", "agent_id": OWN}, {"name": "dave", "agent_id": OTHER}]
    variables["keyops_vault_audit_file"] = str(cluster.folder / "audit.log")
    return run_role(cluster, *arguments, **{"keyops_vault_agents": agents, **variables})


@pytest.fixture(name="trier", scope="module")
def _trier(cluster: Cluster) -> PermissionTester:
    """A server that the role has prepared, on the way that a user goes."""
    if cluster.product != "hashicorp":  # there the role enables the device through the API
        declare_audit_device(cluster)
    # A check run shows everything and makes nothing.
    shown = role(cluster, "--check", "--diff")
    assert "status=0" in shown and f'path "keyops/data/shares/{OWN}/*"' in shown and '"token_ttl": "1h"' in shown
    assert f"carol: keyops-agent-{OWN}" in shown and f"dave: keyops-agent-{OTHER}" in shown
    assert "approle/" not in cluster.root("GET", "sys/auth")["data"]
    made = role(cluster, **ALL)
    # It has found out how long a secret ID is good with one that is gone again.
    assert "status=0" in made and "A new secret ID is valid for 90 days." in made
    assert not cluster.root("LIST", f"{ROLES}/keyops-archiver/secret-id")
    assert (cluster.folder / "audit.log").stat().st_size
    for output, verb in ((shown, "would change"), (made, "changed")):
        summary = output.split("Summarize the changes")[1]
        assert f"server settings {verb}." in summary and "sys/mounts/keyops" in summary and " more" in summary
    return PermissionTester(cluster, "keyops")


def declare_audit_device(cluster: Cluster) -> None:
    """Without one, the role stops and says what the server's configuration needs."""
    refused = role(cluster)
    assert "status=2" in refused and 'audit "file" "keyops"' in refused
    stanza = f'audit "file" "keyops" {{\n  options = {{\n    file_path = "{cluster.folder}/audit.log"\n  }}\n}}\n'
    (cluster.nodes[0].folder / "audit.hcl").write_text(stanza)
    restart(cluster)
    wait(lambda: cluster.root("GET", "sys/audit").get("data"), "there is no audit device")


def restart(cluster: Cluster) -> None:
    """A new configuration is read at the start, and at SIGHUP what is declared in it."""
    cluster.kill(cluster.nodes[0])
    cluster.up(1)


@pytest.fixture(name="logins", scope="module")
def _logins(cluster: Cluster, trier: PermissionTester) -> dict[str, Login]:
    """The tokens by duty; ``agent`` is one of the two."""
    approles = {duty: f"keyops-agent-{OWN}" if duty == "agent" else f"keyops-{duty}" for duty in DUTIES}
    return {duty: Login(duty, log_in(cluster, approle)) for duty, approle in approles.items()}


def may(cluster: Cluster, login: Login, method: str, path: str, data: object = None) -> bool:
    """Whether the server does it; anything else than success or a refusal by policy is an error."""
    status, answer = cluster.ask(cluster.nodes[0], method, path, data, login.token)
    assert 200 <= status < 300 or (status == 403 and "permission denied" in str(answer)), (method, path, status, answer)
    return status < 300


@pytest.fixture(name="objects", scope="module")
def _objects(cluster: Cluster, trier: PermissionTester) -> str:
    """In each folder one object for all, and one per duty to destroy; returns the name of the first."""
    for folder in MATRIX:
        for name in ("there", *(f"{duty}d" for duty in DUTIES)):
            content = {"options": {"cas": 0}, "data": {"content": "", "writer": "test"}}
            assert may(cluster, trier.root, "POST", f"keyops/data/{folder}{name}", content)
    return "there"


def expect_rights(cluster: Cluster, duty: str) -> dict[str, str]:
    """Return a duty's column of the matrix, with the scans that it gets on this cluster's product."""
    rights = {prefix: row[DUTIES.index(duty)] for prefix, row in MATRIX.items()}
    if cluster.product != "openbao":
        return rights

    rights = {prefix: letters.replace("L", "LST") for prefix, letters in rights.items()}
    if duty == "auditor":
        rights["places/p/"] += "ST"
    if duty == "restorer":  # a scan would also show it the signing register
        rights["signing/chain/"] = "RML"
    if duty == "archiver":  # a scan would also show it the approvals
        rights[f"approvals/proof/{OWN}/{OWN}/"] = "RML"
    return rights


@pytest.mark.parametrize("duty", DUTIES)
def test_the_matrix(
    cluster: Cluster, trier: PermissionTester, logins: dict[str, Login], objects: str, duty: str
) -> None:
    expected = expect_rights(cluster, duty)
    assert trier.capabilities(logins[duty], MATRIX, objects) == expected
    assert trier.cells(logins[duty], dict.fromkeys(MATRIX, VERBS), objects) == expected


@pytest.mark.parametrize("duty", DUTIES)
def test_a_scan_of_a_top_level_prefix_shows_only_permitted_objects(
    cluster: Cluster, logins: dict[str, Login], objects: str, duty: str
) -> None:
    seen = set()
    for top in {prefix.split("/")[0] for prefix in MATRIX}:
        path = f"keyops/detailed-metadata/{top}/?scan=true"
        status, answer = cluster.ask(cluster.nodes[0], "GET", path, token=logins[duty].token)
        assert status in (200, 403), answer
        if status == 200:
            assert "content" not in str(answer["data"])
            seen |= {f"{top}/{name}" for name in answer["data"]["keys"] if name.endswith(objects)}
    assert seen == {prefix + objects for prefix, letters in expect_rights(cluster, duty).items() if "S" in letters}


def test_combined_policies_keep_each_right_to_notes_and_proofs(
    cluster: Cluster, trier: PermissionTester, objects: str
) -> None:
    prefixes = [prefix for prefix in MATRIX if prefix.startswith(("freezes/", "signing/", "approvals/proof/"))]
    for duties in combinations(DUTIES, 2):
        policies = [f"keyops-agent-{OWN}" if duty == "agent" else f"keyops-{duty}" for duty in duties]
        token = cluster.root("POST", "auth/token/create", {"policies": policies})["auth"]["client_token"]
        granted = trier.cells(Login("".join(duties), token), dict.fromkeys(prefixes, "CRML"), objects)
        for prefix in prefixes:
            expected = "".join(MATRIX[prefix][DUTIES.index(duty)] for duty in duties)
            assert set(granted[prefix]) == set(expected), (duties, prefix)


def test_an_archiver_sees_only_that_a_first_approval_exists(trier: PermissionTester, logins: dict[str, Login]) -> None:
    prefix = f"approvals/r/k/{OWN}/"
    assert trier.capabilities(logins["archiver"], [prefix], "1") == {prefix: "M"}


def test_every_cell_of_the_matrix_is_one_that_can_be_tried() -> None:
    assert all(len(row) == len(DUTIES) and set("".join(row)) <= set(VERBS) for row in MATRIX.values())


def test_nothing_beside_the_archive(cluster: Cluster, logins: dict[str, Login]) -> None:
    allowed = [(duty, what) for duty, login in logins.items() for what in FORBIDDEN if may(cluster, login, *what)]
    assert allowed == []


def test_who_may_make_a_secret_id(cluster: Cluster, logins: dict[str, Login]) -> None:
    """Scheduled jobs renew their own, and those of no other duty."""
    approles = [*(f"keyops-{duty}" for duty in DUTIES if duty != "agent"), f"keyops-agent-{OWN}"]
    made = [
        (duty, approle)
        for duty, login in logins.items()
        for approle in approles
        if may(cluster, login, "PUT", f"{ROLES}/{approle}/secret-id")
    ]
    assert made == [("archiver", "keyops-archiver"), ("auditor", "keyops-auditor")]


def test_the_vault_says_how_its_keys_are_opened(cluster: Cluster, trier: PermissionTester) -> None:
    """And the role changes nothing the second time, also for an administrator who may not write that page."""
    page = ["kv", "get", "-mount=keyops", "-field=break-glass.md", "README"]
    shown = trier.bao(trier.root, *page)
    assert shown.output.strip() == (DOCS / "break-glass.md").read_text().strip()
    policy = """
    path "sys/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
    path "auth/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
    path "keyops/config" { capabilities = ["create", "read", "update"] }
    """
    admin = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
    admin["token"] = cluster.token("administrator", policy)  # as the manual had it in an earlier release
    gone = {"keyops_vault_removed_agents": ["3" * 64]}
    output = " ".join(role(cluster, **ALL, **gone, keyops_vault_admin=admin).split())
    assert 'add to its policy: path "keyops/data/README"' in output and "changed=0" in output and "status=2" in output
    assert "0 of " in output.split("Summarize the changes")[1]


def test_a_secret_id_is_good_for_90_days(cluster: Cluster, trier: PermissionTester) -> None:
    """A default server has 32 as the longest; this is what it says of the ID itself."""
    for approle in ("keyops-restorer", f"keyops-agent-{OTHER}"):
        made = cluster.root("POST", f"{ROLES}/{approle}/secret-id", {})["data"]["secret_id"]
        life = cluster.root("POST", f"{ROLES}/{approle}/secret-id/lookup", {"secret_id": made})["data"]
        begin, end = (datetime.fromisoformat(life[f"{name}_time"][:19]) for name in ("creation", "expiration"))
        assert (end - begin).days == 90


def test_a_job_renews_its_secret_id(cluster: Cluster, trier: PermissionTester, tmp_path: Path) -> None:
    """One that a server has cut short, as the archiver's own policy lets it, for one that has all of its time."""
    approle = f"{ROLES}/keyops-archiver"
    cluster.root("POST", approle, {"secret_id_ttl": "10h"})
    first = cluster.root("POST", f"{approle}/secret-id", {})["data"]["secret_id"]
    cluster.root("POST", approle, {"secret_id_ttl": "90d"})
    role_id = cluster.root("GET", f"{approle}/role-id")["data"]["role_id"]
    address = {"BAO_ADDR": cluster.nodes[0].url, "BAO_CACERT": str(cluster.ca_cert)}
    place = ScheduledJob(tmp_path, **address, BAO_ROLE_ID=role_id, BAO_SECRET_ID=first)
    place.clock_offset = 6 * 3600
    assert place.run() == (0, "") and place.read("used") == first, place.read("log/job/job.log")
    assert place.run() == (0, "") and place.read("used") != first
    renewed = place.read("used")
    life = cluster.root("POST", f"{approle}/secret-id/lookup", {"secret_id": renewed})["data"]
    assert life["secret_id_ttl"] == 90 * 86400
    trier.log_in_with("archiver", role_id, renewed)
    (kept,) = [
        path
        for path in tmp_path.rglob("*")
        if path.is_file() and renewed in path.read_text()[:10_000] and path.name != "used"
    ]
    assert kept.name == "secret_id.json" and kept.stat().st_mode & 0o777 == 0o600


def test_a_token_has_its_own_policy_and_an_end(cluster: Cluster, logins: dict[str, Login]) -> None:
    for duty, login in logins.items():
        data = cluster.call(cluster.nodes[0], "GET", "auth/token/lookup-self", token=login.token)["data"]
        assert data["policies"] == [f"keyops-agent-{OWN}" if duty == "agent" else f"keyops-{duty}"]
        assert 0 < data["ttl"] <= (600 if duty == "destroyer" else 3600) and data["type"] == "service"


def test_what_was_destroyed_does_not_come_back(cluster: Cluster, logins: dict[str, Login]) -> None:
    for duty, cas in product(("archiver", "migrator"), (0, 1)):
        path = f"sealed/gone{duty}{cas}"
        content = {"data": {"content": "", "writer": "test"}}
        assert may(cluster, logins["archiver"], "POST", f"keyops/data/{path}", {"options": {"cas": 0}, **content})
        assert may(cluster, logins["destroyer"], "PUT", f"keyops/destroy/{path}", {"versions": [1]})
        again = {"options": {"cas": cas}, **content}
        status, answer = cluster.ask(cluster.nodes[0], "POST", f"keyops/data/{path}", again, logins[duty].token)
        assert status in (400, 403), answer
        metadata = cluster.root("GET", f"keyops/metadata/{path}")["data"]
        assert metadata["current_version"] == 1 and metadata["versions"]["1"]["destroyed"]


def test_a_destroyers_secret_id_is_for_one_login(trier: PermissionTester) -> None:
    path = "auth/approle/role/keyops-destroyer"
    role_id = trier.bao(trier.root, "read", "-field=role_id", f"{path}/role-id").output
    secret_id = trier.bao(trier.root, "write", "-f", "-field=secret_id", f"{path}/secret-id").output
    trier.log_in_with("destroyer", role_id, secret_id)
    with pytest.raises(AssertionError, match="invalid role or secret ID"):
        trier.log_in_with("destroyer", role_id, secret_id)


def test_tokens_end_themselves(trier: PermissionTester) -> None:
    """And not others: there is no path to another's accessor."""
    login = trier.log_in("auditor", "keyops-auditor")
    assert trier.bao(login, "write", "-f", "auth/token/revoke-self").allowed
    assert not trier.bao(login, "read", "auth/token/lookup-self").allowed


def test_in_a_namespace(cluster: Cluster, trier: PermissionTester) -> None:
    """Audit devices are not for its administrator, and a text "false" goes on without."""
    cluster.root("POST", "sys/namespaces/team", {})
    everything = 'path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }'
    cluster.root("PUT", "team/sys/policies/acl/all", {"policy": everything})
    token = cluster.root("POST", "team/auth/token/create", {"policies": ["all"]})["auth"]["client_token"]
    admin = {"backend": "openbao", "url": cluster.nodes[0].url, "ca_cert": str(cluster.ca_cert)}
    admin |= {"namespace": "team", "token": token}
    refused = role(cluster, "--check", keyops_vault_admin=admin)
    assert "status=2" in refused and "root namespace" in refused
    assert "status=0" in role(cluster, "-e", "keyops_vault_audit=false", keyops_vault_admin=admin)
    assert cluster.root("GET", f"team/{ROLES}/keyops-archiver")["data"]["secret_id_ttl"] == 90 * 86400


def test_who_leaves_and_where_duties_come_from(
    cluster: Cluster, trier: PermissionTester, logins: dict[str, Login]
) -> None:
    """The last test: the migrator's duty ends, an agent goes, and the auditor comes from another network only."""
    options = {
        "keyops_vault_removed_agents": [OTHER],
        "keyops_vault_agents": [{"name": "carol", "agent_id": OWN}],
        "keyops_vault_bound_cidrs": {"auditor": ["192.0.2.0/24"]},
    }
    assert "status=0" in role(cluster, **options)
    policies = cluster.root("GET", "sys/policies/acl?list=true")["data"]["keys"]
    wanted = [*(f"keyops-{duty}" for duty in ("archiver", "restorer", "auditor", "destroyer")), f"keyops-agent-{OWN}"]
    assert sorted(name for name in policies if name.startswith("keyops")) == sorted(wanted)
    # The tokens that are out lose their rights with the policy.
    assert not trier.bao(logins["migrator"], "read", "keyops/data/sealed/there").allowed
    with pytest.raises(AssertionError):
        trier.log_in("auditor", "keyops-auditor")
    trier.log_in("archiver", "keyops-archiver")
