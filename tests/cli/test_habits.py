"""What kubectl's users type either works, or prints the command that does."""

import re
import shlex

import pytest
import typer
import yaml

from chaosd.api_client.manifest_text import format_manifest
from chaosd.cli.main import app
from chaosd.cli.yaml_output import print_yaml
from chaosd.daemon.access import open_access
from chaosd.ledger import store
from chaosd.ledger.ledger import Ledger
from chaosd.sandbox.access import Denial
from tests.cli.shop import WEB, leading
from tests.cli.support import ROOT, chaosd
from tests.support import scenarios


@pytest.fixture
def run(shop):
    """Runs a command line in a cluster where shop/web didn't recover."""
    shop.write(shop.unrecovered())
    return lambda line: shop.say(*shlex.split(line), CHAOSD_FILE=str(shop.file))


def offered(answer):
    assert answer.code == 2, answer
    return answer.err.partition("Run: chaosd ")[2].strip()


def reported(answer):
    assert answer.code == 0, answer
    return [entry["workload"] for entry in answer.json["workloads"]]


@pytest.mark.parametrize("name", ["deployment/web", "deploy web", "web", "shop/web", WEB])
def test_commands_that_read_take_n_as_the_workloads(shop, run, name):
    scenarios.deployment(shop.cluster, "other", "web", 2, opt_in=True)
    answer = run(f"report {name} -n shop -o json")
    assert reported(answer) == [WEB]
    assert "found no chaosd in namespace shop, so this is about shop/" in answer.err
    assert run(f"explain {name} -n=shop -o=json").json["target"] == WEB
    assert run(f"history {name} -n shop -o json").json["count"] == 1


def test_n_alone_narrows_to_that_namespace(shop, run):
    scenarios.deployment(shop.cluster, "other", "web", 2, opt_in=True)
    assert reported(run("report -n other -o json")) == ["other/Deployment/web"]
    assert "so this is about other" in shop.say("explain", "-n", "other").err
    assert run("explain -n other").code == 0  # a preview of a second installation


@pytest.mark.parametrize("kind", ["pods", "deploy", "all"])
def test_a_kind_alone_means_the_whole_namespace(run, kind):
    assert run(f"history {kind} -n shop -o json").json["count"] == 1
    assert WEB in reported(run(f"report {kind} -n shop -o json"))


def test_n_works_with_the_permissions_of_chaosds_pod(shop, run):
    for resource in ("configmaps", "leases"):
        shop.server.api.access.deny(Denial(resource=resource, namespace="shop"))
    assert reported(run("report deploy/web -n shop -o json")) == [WEB]


def test_n_still_names_a_second_chaosd(shop, run):
    open_access(str(shop.kubeconfig), None, "shop").ledger.create(store.encode(Ledger()), {})
    answer = run("history deploy/web -n shop -o json")
    assert (answer.json["count"], answer.err) == (0, "")


@pytest.mark.parametrize(
    "line",
    [
        "history deploy/web -n chaosdd",
        "history other/Deployment/web -n shop",
        "history node/node-a -n shop",
        "history nodes -n shop",
        "history kube-system -n shop",
        "status -n shop",
        f"forgive {WEB} -n shop",
        "halt -n shop --reason test",
    ],
)
def test_n_is_not_reinterpreted_in_doubt(run, line):
    answer = run(line)
    assert (answer.code, "leave out --namespace" in answer.err) == (1, True), answer


@pytest.mark.parametrize("name", ["deploy web -n shop", "deploy/web"])
def test_forgive_prints_the_command_that_works(shop, run, name):
    before = shop.ledger()
    command = offered(run(f"forgive {name} --context chaosd-sandbox"))
    assert (command, shop.ledger()) == (f"forgive {WEB} --context chaosd-sandbox", before)
    assert run(command).code == 0


@pytest.mark.parametrize("name", ["deploy/web -n shop", "deploy/web"])
def test_attempt_prints_the_command_that_works(shop, name):
    with leading(shop):
        answer = shop.say(
            "attempt", "mean", "--target", *name.split(), "--verdict", "-f", shop.file
        )
        assert offered(answer) == f"attempt mean --target {WEB} --verdict --file {shop.file}"
        assert not shop.ledger().requests
        assert shop.say(*shlex.split(offered(answer))).code == 1  # the verdict of a dry run
        assert [request.policy for request in shop.ledger().requests.values()] == ["mean"]


def test_no_command_is_offered_for_one_of_several_namesakes(shop, run):
    scenarios.deployment(shop.cluster, "other", "web", 2, opt_in=True)
    assert offered(run("forgive deploy/web")) == ""


def test_options_before_the_command_are_moved_behind_it(run):
    assert reported(run(offered(run("-n shop --output=json report deploy/web")))) == [WEB]


@pytest.mark.parametrize(
    "line",
    [
        *(f"{name} -A" for name in ("status", "report", "history", "explain", "risks", "blockers")),
        *("check --cluster", "windows", "ledger show", "undo"),
    ],
)
def test_yaml_has_the_fields_of_json(run, line):
    as_json = run(f"{line.removesuffix(' -A')} -o json")
    as_yaml = run(f"{line} -o yaml")
    assert (as_yaml.code, as_yaml.out[:4]) == (as_json.code, "---\n")
    assert yaml.safe_load(as_yaml.out).keys() == as_json.json.keys()


def test_yaml_keeps_texts_and_escapes_control_characters(capsys):
    texts = ["12e45678", "y", "no", "2027-01-01T10:00:00Z", "a\x1b[2J\x9b\u202e", "a\n---\nb"]
    print_yaml(texts)
    printed = capsys.readouterr().out
    assert yaml.safe_load(printed) == texts
    assert "- '12e45678'\n- 'y'\n" in printed
    assert printed.replace("\n", "").isprintable()


@pytest.mark.parametrize("name", ["risks", "blockers"])
def test_all_namespaces_wins_over_n_in_a_scan(run, name):
    assert "shop/" in run(f"{name} -n chaosd -A").out
    assert "shop/" not in run(f"{name} -n chaosd").out


def test_the_verbs_of_kubectl():
    assert chaosd("version").out == chaosd("--version").out
    assert chaosd("help", "report").out == chaosd("report", "--help").out
    answer = chaosd("describe", "deploy/web", "-n", "shop")
    assert (answer.code, "`chaosd report deploy/web -n shop`" in answer.err) == (2, True)


@pytest.mark.parametrize("text", ["1e+3", "-1e3", ".5e3", "+09", "0o17", "N"])
def test_manifests_and_output_quote_alike(capsys, text):
    document = {"text": text, "cpu": "100m"}
    print_yaml(document)
    assert format_manifest(document) == f"text: '{text}'\ncpu: 100m\n"
    assert capsys.readouterr().out == f"---\n{format_manifest(document)}"


@pytest.mark.parametrize(
    "line", ["config view", "auth can-i", "top pods", "uncordon a", "-n shop describe deploy web"]
)
def test_other_verbs_name_a_command_that_works(run, line):
    command, *_ = re.findall("`chaosd (.*?)`", run(line).err)
    assert run(command).code == 0


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("report -l app=web -n shop", "report -n shop"),
        ("history -w --sort-by=.time -owide shop", "history shop"),
        ("status -A -o jsonpath={.now}", "status -A"),
        ("windows -A -o json", "windows -o json"),
        ("attempt mean --dry-run=server", "explain"),
    ],
)
def test_options_that_only_kubectl_has_are_left_out(run, line, command):
    assert offered(run(line)) == command
    assert run(command).code == 0


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("status deploy/web", "explain deploy/web"),
        ("status -wn shop deploy web", "explain deploy/web --namespace shop"),
        ("status policy mean", "status"),
        ("risks deploy/web -n chaosd", "risks --namespace chaosd"),
        ("risks chaosd/deploy/web", "risks --namespace chaosd"),
        ("blockers node/node-a -n chaosd", "blockers --namespace chaosd"),
        (f"risks {ROOT}/deploy/manifests", f"risks --file {ROOT}/deploy/manifests"),
        ("halt incident 4711", "halt --reason 'incident 4711'"),
        ("halt --reason incident 4711", "halt --reason 'incident 4711'"),
    ],
)
def test_extra_words_get_the_command_that_works(shop, run, line, command):
    before = shop.ledger()
    assert (offered(run(line)), shop.ledger()) == (command, before)
    assert run(command).code == 0


@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("risks missing.yaml", "risks --file missing.yaml"),
        ("risks -f a -f b c", "risks --file a --file b --file c"),
        ("blockers a.yaml", ""),
        ("attempt mean sts cart", "attempt mean --target sts/cart"),
        ("attempt mean sts/cart sts/db", ""),
        ("attempt mean sts/cart --target sts/db", ""),
        ("resume mean", ""),
        ("try deploy/web --request-timeout --dry-run --confirm prod", ""),
    ],
)
def test_extra_words_that_narrow_a_command_are_not_dropped(run, line, command):
    assert offered(run(line)) == command


def test_halt_with_a_word_says_what_the_offer_would_halt(run):
    assert "Without --policy, it halts everything" in run("halt mean --for 2h").err
    assert "It takes one --policy" in run("halt --policy a b").err


def test_an_extra_url_is_not_repeated():
    answer = chaosd("witness", "postgresql", "postgresql://me:secret@127.0.0.1")
    assert (answer.code, "secret" in answer.err) == (2, False)
    assert "chaosd witness postgresql --help" in answer.err


def test_short_options_can_be_bundled(run):
    assert run("status -Ao json").json.keys() == run("status -o json").json.keys()


def test_the_value_of_a_misspelt_option_is_no_target(run):
    assert "--namespace" in run("risks --namespce shop").err
    assert run("status deploy/web --help").code == 0


@pytest.mark.parametrize("command", ["plan", "windows"])
def test_a_missing_configuration_points_to_the_running_chaosd(shop, run, command):
    answer = shop.say(command, "-n", "shop")
    assert (answer.code, "leave out --namespace" in answer.err) == (2, True), answer


def test_a_kind_alone_is_pointed_to_the_whole_list(run):
    assert "`chaosd history`" in " ".join(run("history pods").out.split())
    assert "`chaosd report`" in run("report deployments").err


@pytest.mark.parametrize("confirm", ["--confirm prod", "--confirm=prod"])
def test_a_dry_run_of_try_is_offered_a_command_that_asks(run, confirm):
    assert offered(run(f"try deploy/web --dry-run=client {confirm}")) == "try deploy/web"


@pytest.mark.parametrize("line", ["resume --dry-run", "attempt mean -l app=web"])
def test_no_command_is_offered_that_would_change_more(run, line):
    assert offered(run(line)) == ""


def test_values_are_not_taken_for_options(shop, run):
    assert "has the owner '-l'" in run(f"report --owner -l -f={shop.file}").err


def test_help_has_all_exit_codes_and_the_manual():
    text = " ".join(chaosd("--help").out.split())
    assert "exit 3 if the workload failed, and 4 if" in text
    assert text.endswith(str(ROOT / "docs"))


def parse_timeout(command: str, text: str) -> float:
    name, *arguments = command.split()
    group = typer.main.get_command(app)
    parser = group.get_command(typer.Context(group), name)
    return parser.make_context(name, [*arguments, "--timeout", text]).params["timeout"]


@pytest.mark.parametrize("command", ["halt", "undo", "attempt web", "check-backup snapshot.db"])
def test_a_timeout_is_seconds_or_a_duration(command):
    assert [parse_timeout(command, text) for text in ("240", "4m", "1m30s")] == [240, 240, 90]
    for text in ("0", "0s", "-1", "nan", "soon", ""):
        with pytest.raises(typer.BadParameter):
            parse_timeout(command, text)


def test_explain_finds_the_namespace(run):
    assert run("explain Deployment/web -o json").json["target"] == WEB
