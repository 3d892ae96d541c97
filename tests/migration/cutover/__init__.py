"""A cut-over from Keycloak: what its users hold before, and what must be true after."""

import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2]

# The HTTP client is the format recorder's. Chromium and Apache are those of the SAML tests.
sys.path += [str(TESTS / "fixtures"), str(TESTS / "clients/saml")]
