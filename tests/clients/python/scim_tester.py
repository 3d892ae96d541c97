"""Runs every check of scim2-tester: `scim_tester.py URL TOKEN`. Prints the results as a JSON array."""

import json
import sys

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import check_server

url, token = sys.argv[1:]
http = Client(base_url=url, headers={"Authorization": f"Bearer {token}"}, timeout=60, trust_env=False)
results = check_server(SyncSCIMClient(http), seed=1)
print(json.dumps([{"status": one.status.name, "name": one.title, "message": one.reason} for one in results]))
