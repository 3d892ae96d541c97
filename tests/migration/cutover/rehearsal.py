"""What testers do on a rehearsal, which the last run must undo."""

from recorder.client import PASSWORD, Json
from recorder.realms import user

from . import actions
from .checks import Checks
from .verdicts import Verdicts


def use(checks: Checks, verdicts: Verdicts) -> Json:
    """Runs the checks, which end and rotate migrated sessions, and changes more. Returns the testers' own sessions."""
    checks.run(verdicts, "rehearsal")
    admin, sessions = checks.admin, {}

    def path(name: str) -> str:
        return f"/shop/users/{actions.claims(checks.held['sessions'][name]['tokens']['id_token'])['sub']}"

    with verdicts.check("rehearsal: testers change users"):
        admin.create("/shop/users", user("tester"))
        for name, scope in [("tester", "openid"), ("browser", "openid"), ("remembered", "openid offline_access")]:
            tokens = checks.web.sign_in(name, scope=scope)
            sessions[f"rehearsed_{name}"] = {"realm": "shop", "client": "web", "tokens": tokens, "cookies": {}}
        admin.send("PUT", f"{path('password')}/reset-password", {"type": "password", "value": f"not {PASSWORD}"})
        admin.send("POST", f"{path('otp')}/logout")
        admin.send("DELETE", f"{path('consent')}/consents/partner")
        admin.send("DELETE", path("saml"))
    return sessions
