"""The list of rules. A rule is a pure function from an observation to findings, and is named for what should hold.

Trace concludes with the first problem, so causes come before their effects.

Read `delegation.py` first. Like each module here, it has the rules for one subject.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.observation import (
    Chain,
    ClientAnswers,
    EndlessChain,
    Lookup,
    Observation,
    ZoneObservation,
)
from dns_api.operations.diagnose.rules import answers, chains, clients, delegation, dnssec, servers

RULES: Final[Mapping[type[Observation], Sequence[Callable[[Any], Iterable[Finding]]]]] = {
    ZoneObservation: (
        servers.zone_is_live,
        delegation.parent_answers,
        delegation.delegation_exists,
        delegation.delegation_leads_to_zone,
        delegation.delegated_servers_have_addresses,
        delegation.delegated_servers_use_port_53,
        delegation.both_sides_name_the_same_servers,
        servers.servers_have_addresses,
        servers.servers_have_current_zone,
        servers.servers_answer_over_tcp,
        dnssec.signatures_are_valid,
        dnssec.signed_zone_has_ds,
        dnssec.ds_matches_a_key,
    ),
    Lookup: (
        answers.records_are_declared,
        answers.resolver_replaces_servers,
        answers.servers_answer,
        answers.answers_match_records,
        answers.redirection_is_live,
    ),
    EndlessChain: (chains.chain_ends,),
    Chain: (
        answers.last_records_are_live,
        chains.last_name_exists,
        chains.host_is_not_a_cname,
        chains.wildcard_provides_address,
    ),
    ClientAnswers: (
        clients.resolver_agrees_with_servers,
        clients.forwarder_gets_whole_chain,
    ),
}


def evaluate(*observations: Observation) -> list[Finding]:
    """Run every rule. A repeated finding is listed once."""
    findings: list[Finding] = []
    for observation in observations:
        for rule in RULES[type(observation)]:
            findings += rule(observation)
    return list(dict.fromkeys(findings))
