import { expect, spyOn, test } from "bun:test";
import { backend } from "../model/backend.ts";
import type { Kind } from "../model/kind.ts";
import { ApiError } from "./api.ts";
import { diagnoseListings } from "./applications.ts";
import type { Listing } from "./listing.ts";
import { SocketReader } from "./sockets.ts";

const listingOf = (group: string, kind: string, state: string): Listing => ({
  kind: { group, kind } as Kind,
  namespace: "shop",
  objects: new Map(state === "some" ? [["1", { kind, metadata: { name: "a" } }]] : []),
  problem: state === "forbidden" ? new ApiError(403, "forbidden") : undefined,
});
const ports = [{ namespace: "shop", service: "web", port: 80 }];

test.each<[string, string, object | undefined, typeof ports | undefined]>([
  ["none", "none", undefined, []],
  ["none", "forbidden", undefined, undefined],
  ["none", "some", { ports }, ports],
  ["some", "forbidden", {}, []],
  ["some", "none", undefined, undefined],
])(
  "with %s of Kubernetes' policies, %s of Calico's and the verdict %j, the blocked ports are %j",
  async (own, calico, verdict, blockedPorts) => {
    using _ = spyOn(backend, "fetch").mockResolvedValue(
      Response.json(verdict ?? {}, { status: verdict ? 200 : 403 }),
    );
    const listings = [
      listingOf("", "ServiceAccount", "some"),
      listingOf("", "Secret", "forbidden"),
      listingOf("networking.k8s.io", "NetworkPolicy", own),
      listingOf("projectcalico.org", "GlobalNetworkPolicy", calico),
    ];
    const { signal } = new AbortController();
    const found = await diagnoseListings(listings, "shop", new Map(), signal, new SocketReader());
    expect<unknown>(found.snapshot.blockedPorts).toEqual(blockedPorts);
    expect(found.policyProblem?.code).toBe(own === "some" && !verdict ? 403 : undefined);
  },
);
