"""The starting points of the generator: stock flows, common custom flows, and shapes that are easy to get wrong."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Binding:
    """The generator's material for one flow binding. A name that is repeated in a list is chosen more often."""

    tree_count: int
    first_steps: list[str]
    """Authenticators that run before the user is known."""
    later_steps: list[str]
    starts: list[str]
    """Executions that identify the user at the start of an arbitrary tree."""
    templates: list[str]
    """Trees that are recorded unchanged, under the first seeds, and then mutated."""


FORMS = ["otp"] * 6 + ["pw"] * 3 + ["webauthn"] * 3 + ["allow"] * 3 + ["deny"] * 2 + ["recovery"]

BROWSER = Binding(
    tree_count=1400,
    first_steps=["up"] * 7 + ["user"] * 4 + ["cookie"] * 4 + ["redirector"] * 2 + ["spnego"],
    later_steps=[*FORMS, *FORMS, "up", "cookie"],
    starts=["R up", "R up", "R user", "R { A cookie, A up }"],
    templates=[
        # The stock flow and its usual variations.
        (
            "A cookie, D spnego, A redirector, "
            "A { R up, C { R configured, R !used-otp, A otp, D webauthn, D recovery } }"
        ),
        "A cookie, A spnego, A { R up, C { R configured, R otp } }",
        "A cookie, A { R up, C { R configured, A otp, A webauthn, A recovery } }",
        "A cookie, A { R up, R otp }",
        "A cookie, A { R user, R { A pw, A otp, A webauthn } }",
        "A cookie, A { R user, R { A webauthn, A { R pw, C { R configured, R otp } } } }",
        "A cookie, A { R up, C { R role, R otp } }",
        "A cookie, A { R up, C { R scope, R otp }, C { R !attr, R !used-otp, R deny } }",
        "A cookie, A { R up, C { R configured, A otp, A webauthn }, C { R !ran:3, R otp } }",
        "R { A cookie, A { R up } }, C { R !role, R deny }",
        "R user, R { A pw, A otp }, C { R used-otp, R pw }",
        "A up, A { R user, R otp }",
        # Step-up authentication.
        "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }",
        "A cookie, A { C { R loa1, R up }, C { R loa2-0, R otp } }",
        "A cookie, A { C { R loa1, R up }, C { R loa2, A otp, A webauthn } }",
        "A cookie, A { C { R loa1, R user, R pw }, C { R loa2, R otp }, C { R loa3, R pw } }",
        "A cookie, A { C { R loa1, R up }, C { R loa2, R configured, R otp } }",
        "A cookie, A { R up, C { R loa2, R otp } }",
        # A second factor that an alternative could replace.
        "R up, R { A webauthn, A otp, A { R otp } }",
        "R up, R { A webauthn, A { R allow } }",
        # A denial inside an alternative.
        "R up, R { A { C { R !role, R deny } }, A { R allow } }",
        "R up, R { A { C { R !role, R deny } }, A otp }",
        "R up, R { A { C { R !role, R deny } }, A pw }",
        # A conditional sub-flow beside alternatives.
        "A cookie, A { R user, R pw }, C { R role, R otp }",
        # A level inside an alternative that is abandoned.
        "A { C { R loa2, R up, R webauthn } }, A { R up }",
        "A cookie, A redirector, A { R up }",
    ],
)

DIRECT_GRANT = Binding(
    tree_count=400,
    first_steps=["dg-user"],
    later_steps=["dg-pw"] * 3 + ["dg-otp"] * 4 + ["allow"] * 2 + ["deny"],
    starts=["R dg-user", "R dg-user, R dg-pw"],
    templates=[
        "R dg-user, R dg-pw, C { R configured, R dg-otp }",
        "R dg-user, R dg-pw, R dg-otp",
        "R dg-user, R { A dg-pw, A dg-otp }",
        "R dg-user, R dg-pw, C { R role, R dg-otp }",
        "R dg-user, R dg-pw, C { R scope, R !attr, R deny }",
        "R dg-user, R dg-pw, R { A dg-otp, A { R allow } }",
        "R dg-user, R dg-pw, R { A { C { R !role, R deny } }, A { R allow } }",
        "C { R loa1, R dg-user, R dg-pw }, C { R loa2, R dg-otp }",
        "A { R dg-user, R dg-pw, R dg-otp }, A { R dg-user, R dg-pw }",
        "A { R dg-user, R dg-pw }, C { R role, R dg-otp }",
    ],
)

RESET = Binding(
    tree_count=350,
    first_steps=["choose"] * 5 + ["user", "up"],
    later_steps=FORMS + ["reset-pw"] * 4 + ["reset-otp"] * 3 + ["mail", "mail-force"],
    starts=["R choose", "R choose, R mail", "R choose, R mail", "R choose, R mail-force"],
    templates=[
        "R choose, R mail, R reset-pw, C { R configured, R reset-otp }",
        "R choose, R mail, R reset-pw",
        "R choose, R mail-force, R reset-pw",
        "R choose, R mail, C { R configured, R otp }, R reset-pw",
        "R choose, R mail, C { R configured, A otp, A webauthn }, R reset-pw",
        "R choose, C { R role, R deny }, R mail, R reset-pw",
        "R choose, R { A otp, A { R mail } }, R reset-pw",
        "R choose, R mail, R { A webauthn, A otp, A { R otp } }, R reset-pw",
        "R choose, R mail, R { A { C { R !role, R deny } }, A { R allow } }, R reset-pw",
        "C { R loa1, R choose, R mail }, C { R loa2, R otp }, R reset-pw",
    ],
)

REGISTRATION = Binding(
    tree_count=250,
    first_steps=["form"] * 8 + ["up", "user"],
    later_steps=FORMS + ["pw", "allow", "allow", "up"],
    starts=["R form"],
    templates=[
        "R form",
        "R form, R otp",
        "R form, R pw",
        "R form, C { R configured, R otp }",
        "R form, C { R scope, R otp }",
        "R form, R { A webauthn, A otp, A { R otp } }",
        "R form, R { A { C { R !role, R deny } }, A { R allow } }",
        "C { R loa1, R form }, C { R loa2, R otp }",
        "A cookie, A { R form }",
    ],
)

SECOND_FACTORS = "second-factors"
"""Browser flows whose users also answer WebAuthn, recovery code and conditional OTP steps."""

FACTORS = Binding(
    tree_count=300,
    first_steps=["up"] * 6 + ["user"] * 3 + ["passwordless"] * 3 + ["cookie"] * 2,
    later_steps=["recovery", "cotp", "webauthn"] * 4 + ["otp", "passwordless", "pw"] * 2 + ["allow", "deny"],
    starts=["R up", "R up", "R user", "R { A passwordless, A up }"],
    templates=[
        "A cookie, A { R up, C { R configured, R !used-passwordless, A otp, A webauthn, A recovery } }",
        "A cookie, A { R up, R cotp }",
        "A cookie, A { R up, C { R configured, A cotp, A recovery } }",
        "A cookie, A { R user, R { A pw, A passwordless, A recovery } }",
        "A cookie, A passwordless, A { R up, C { R configured, A webauthn, A recovery } }",
        "R { A up, A passwordless }, C { R !used-passwordless, R webauthn }",
        "R up, R { A otp, A webauthn, A recovery }, C { R used-recovery, R pw }",
        "R up, R { A cotp, A webauthn }, C { R !used-otp, R !used-webauthn, R recovery }",
        "A cookie, A { C { R loa1, R up }, C { R loa2, A webauthn, A recovery }, C { R loa3, R cotp } }",
        "R user, R { A passwordless, A { R pw, R recovery } }",
    ],
)

BINDINGS = {
    "browser": BROWSER,
    "direct-grant": DIRECT_GRANT,
    "reset": RESET,
    "registration": REGISTRATION,
    SECOND_FACTORS: FACTORS,
}
