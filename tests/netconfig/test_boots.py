"""Edited interfaces files, brought up by the real ifupdown and ifupdown2 in namespaces."""

import subprocess
import sys

import pytest

from demo.visitor import ROOT

pytestmark = pytest.mark.corosync


def run(*arguments, module="tests.netconfig.boots"):
    command = [sys.executable, "-m", module, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(("program", "seeds"), [("ifupdown", "10"), ("ifupdown2", "4")])
def test_an_edited_file_boots_into_the_state_that_was_tested(program, seeds):
    run(program, "0", seeds)


def test_a_port_that_is_missing_at_boot_joins_when_it_appears():
    run("ifupdown", "late_port")


def test_ifupdown2_is_detected_and_its_reload_keeps_the_guests():
    run("ifupdown2", "reload")


def test_a_second_nic_does_not_claim_the_address_that_a_routed_bridge_shares():
    run("ifupdown", "shared_address")


def test_a_routed_setup_respects_nat_networks_docker_and_other_sysctl_files():
    run(module="tests.netconfig.boots.sysctls")
