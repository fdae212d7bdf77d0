// @integration
import { expect, spyOn, test } from "bun:test";
import { eventually } from "../testing/until.ts";
import { builtin, type Client, Cluster, type Collection, type Outcome, operate } from "./mod.ts";

const leases = builtin("coordination.k8s.io/v1/Lease");

/** Counts the reconciles of the object "default". */
function startOperator(
  client: Client,
  of: Collection,
  outcome?: Outcome,
): { count(): number } & AsyncDisposable {
  const end = new AbortController();
  let count = 0;
  const running = operate(
    client,
    {
      of,
      async reconcile({ metadata }) {
        if (metadata.name !== "default" || (metadata.namespace ?? "default") !== "default") return;
        count++;
        return outcome;
      },
    },
    end.signal,
  );
  return {
    count: () => count,
    async [Symbol.asyncDispose]() {
      end.abort();
      await running;
    },
  };
}

test("operators for different kinds share one Lease, which the last one releases", async () => {
  await using cluster = await Cluster.start();
  const holder = async () => (await cluster.in(leases).get("kubun")).spec.holderIdentity;
  await using first = startOperator(cluster.client, builtin("v1/Namespace"));
  await using second = startOperator(
    cluster.clientOf("ann", "system:masters"),
    builtin("v1/ServiceAccount"),
  );
  await eventually(() => expect([first.count(), second.count()]).toEqual([1, 1]));
  const identity = await holder();

  await first[Symbol.asyncDispose]();
  expect(await holder()).toBe(identity!);
  await cluster
    .in("v1/ServiceAccount")
    .patch("default", "merge", { metadata: { labels: { a: "b" } } });
  await eventually(() => expect(second.count()).toBe(2));

  await second[Symbol.asyncDispose]();
  expect(await holder()).toBeFalsy();
});

test("a second operator for the same kind is a standby replica, and says so", async () => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await using cluster = await Cluster.start();
  await using first = startOperator(cluster.client, builtin("v1/Namespace"));
  await eventually(() => expect(first.count()).toBe(1));
  await using second = startOperator(cluster.client, builtin("v1/Namespace"));
  await eventually(() => expect(warn).toHaveBeenCalled());
  expect(warn.mock.calls).toEqual([
    [
      "kubun: operate: another operator has namespaces in all namespaces, so this one waits until that one stops; to run both, give each its own client.named(…)",
    ],
  ]);
  await cluster.clock.advance(60_000);
  expect(second.count()).toBe(0);

  await first[Symbol.asyncDispose]();
  await cluster.clock.advance(5000);
  await eventually(() => expect(second.count()).toBe(1));
});

test("requeueAfter follows the cluster's clock, and the operator keeps its Lease", async () => {
  await using cluster = await Cluster.start();
  await using operator = startOperator(cluster.client, builtin("v1/Namespace"), {
    requeueAfter: 600_000,
  });
  await eventually(() => expect(operator.count()).toBe(1));
  await cluster.clock.advance(1_201_000);
  await eventually(() => expect(operator.count()).toBe(3));
});
