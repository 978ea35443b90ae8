"""Uses the generated Python client. usage: use.py URL CA_FILE BEARER_TOKEN"""
import sys
import uuid

from openapi_client import Abandon, Acquire, ApiClient, ApiException, Check, Configuration, DefaultApi, Pool, Release, Renew


def error_of(call, *arguments):
    try:
        call(*arguments)
    except ApiException as error:
        return error.data
    raise AssertionError("the call succeeded")


url, ca_file, token = sys.argv[1:]
api = DefaultApi(ApiClient(Configuration(host=url, ssl_ca_cert=ca_file, access_token=token)))
key = "python é&+"
assert api.ready().ready and api.openapi()["info"]["title"]

grant = api.acquire(Acquire(key=key, lease_ms=30000, value="v"))
held = error_of(api.acquire, Acquire.from_dict({"key": key, "lease_ms": 30000}))  # this sends nulls
assert (held.error, held.holder.value, api.holders(key).holders) == ("held", "v", 1), held
assert api.renew(Renew.from_dict(grant.to_dict())).lease_ms == 30000
assert api.release(Release.from_dict(grant.to_dict())).token == grant.token
assert error_of(api.renew, Renew(key=key, token=grant.token)).error == "not_held"

claim = str(uuid.uuid4())
api.acquire(Acquire(key=key, lease_ms=30000, claim=claim))
api.abandon(Abandon(key=key, claim=claim, attempt=2**32 - 1))
assert api.holders(key).holder is None

grant = api.acquire(Acquire(key="gpus", lease_ms=30000, pool=Pool(["a", "b"])))
assert (grant.slot, grant.item, api.check(Check.from_dict(grant.to_dict())).slot) == (0, "a", 0)
assert error_of(api.acquire, Acquire(key="gpus", lease_ms=30000, pool=Pool(2))).error == "pool_mismatch"
api.release(Release.from_dict(grant.to_dict()))
assert error_of(api.check, Check(key="gpus", token=grant.token)).error == "not_held"

anonymous = DefaultApi(ApiClient(Configuration(host=url, ssl_ca_cert=ca_file)))
assert error_of(anonymous.holders, key).error == "unauthenticated"
print("done")
