"""Where a source knows less than the database of Keycloak 26.7, and docs/reference/migrate.md promises less."""

from recorder.client import Browser

from . import actions
from .checks import Checks, expect_invalid_grant, pick
from .verdicts import expect


class WithoutStoredLinks(Checks):
    """Keycloak 26.4 stores neither used links nor invitations, so of the pending ones only a password reset works."""

    def pending_link_works_once(self) -> None:
        self.used_link_is_refused("pending")

    def invitation_makes_a_member(self) -> None:
        self.used_link_is_refused("invitation")
        expect(self.admin.get(f"{self.held['organization']}/members"), [])

    def invitation_opens_the_registration(self) -> None:
        expect(Browser(self.port).open(self.held["links"]["invitation_to_register"]).status, 400)


class WithoutSessionNotes(Checks):
    """The admin API shows no notes of the online sessions that it lists."""

    def expect_same_claims(self, token: str, old: str, names: list[str]) -> None:
        """An online session has the lowest level, and no time of authentication."""
        expected = pick(actions.claims(old), names)
        refresh_tokens = [actions.claims(one["tokens"]["refresh_token"]) for one in self.held["sessions"].values()]
        if expected["sid"] not in [one["sid"] for one in refresh_tokens if one["typ"] == "Offline"]:
            expected = {name: "0" if name == "acr" else expected[name] for name in expected.keys() - {"auth_time"}}
        expect(pick(actions.claims(token), names), expected)

    def spent_refresh_token_is_refused(self, name: str) -> None:
        """The first token of a chain is taken for the current one."""
        actions.refresh(self.port, self.held["spent"][name]).ok()
        expect_invalid_grant(actions.refresh(self.port, self.held["spent"][name]))

    def saml_logout_request_names_the_old_index(self) -> None:
        assert "SAMLRequest" not in self.log_out(self.held["sessions"]["saml_notified"]).ok().text
        self.expect_ended(self.held["sessions"]["saml_notified"])

    def brokered_logout_continues_at_the_provider(self) -> None:
        self.log_out(self.held["sessions"]["brokered"]).ok()
        self.expect_ended(self.held["sessions"]["brokered"])
