import { expect, test } from "bun:test";
import { storeError } from "../../client/etcd/errors.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { interpretStoreError, isTooLarge, mayHaveBeenApplied } from "./errors.ts";

test.each([
  [Code.InvalidArgument, "etcdserver: request is too large", "etcdserver: request is too large"],
  [
    Code.ResourceExhausted,
    "grpc: received message larger than max (2829506 vs. 2097152)",
    "rpc error: code = ResourceExhausted desc = trying to send message larger than max (2829506 vs. 2097152)",
  ],
])(
  "a write that is refused with code %d for its size is too large, and was not applied",
  (code, refusal, shown) => {
    const error = interpretStoreError(storeError(new RpcError(code, refusal)));
    expect((error as Error).message).toStartWith(shown);
    expect(isTooLarge(error)).toBe(true);
    expect(mayHaveBeenApplied(error)).toBe(false);
  },
);
