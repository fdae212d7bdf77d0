import { expect, test } from "bun:test";
import { persistentVolumeClaims, resource } from "../../client/resources.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { expandIfNeeded } from "./expansion.ts";
import type { VolumeHost, VolumeTarget } from "./plugin.ts";

const FAILED = "1Gi NodeResizeInProgress Other,NodeResizeError";
const INFEASIBLE = "1Gi NodeResizeInfeasible Other,NodeResizeError";

test.each<[size: string, answers: (keyof typeof Code | "")[], status: string, failures: number]>([
  ["2Gi", [""], "2Gi undefined Other", 0],
  ["1Gi", ["Internal"], "1Gi NodeResizePending Other", 0],
  ["2Gi", ["Unavailable"], FAILED, 1],
  ["2Gi", ["Internal", "Internal"], FAILED, 2],
  ["2Gi", ["FailedPrecondition"], FAILED, 0],
  ["2Gi", ["OutOfRange", ""], INFEASIBLE, 1],
  ["3Gi", ["Internal"], FAILED, 1],
  ["3Gi", ["Internal", "Internal"], INFEASIBLE, 2],
])(
  "a PVC that asks for 2Gi of a PV of %s, after the driver's answers %j, shows %s",
  async (storage, answers, expected, failures) => {
    const api = new MemoryApi();
    const claims = resource(api, persistentVolumeClaims, "ns");
    const claimRef = { namespace: "ns", name: "c" };
    await claims.create({
      metadata: claimRef,
      spec: { resources: { requests: { storage: "2Gi" } } },
      status: {
        capacity: { storage: "1Gi" },
        allocatedResourceStatuses: { storage: "NodeResizePending" },
        conditions: [{ type: "Other", status: "True" }],
      },
    });
    const volume = { metadata: {}, spec: { claimRef, capacity: { storage } } };
    const patchClaimStatus = (_: unknown, status: object) =>
      api.patch({ ...persistentVolumeClaims, ...claimRef, subresource: "status" }, "merge", {
        status,
      });
    const host = {
      persistentVolume: () => volume,
      claim: () => claims.get("c"),
      csi: { patchClaimStatus, event() {} },
    } as unknown as VolumeHost;
    const errors: unknown[] = [];
    for (const answer of answers)
      await expandIfNeeded({ volume, host } as unknown as VolumeTarget, {
        state: {},
        readOnly: false,
        async grow() {
          if (answer) throw new RpcError(Code[answer], "no");
        },
      }).catch((error) => errors.push(error));
    const { capacity, allocatedResourceStatuses, conditions } = (await claims.get("c")).status!;
    expect(
      `${capacity!.storage} ${allocatedResourceStatuses?.storage} ${conditions!.map(({ type }) => type)}`,
    ).toBe(expected);
    expect(errors).toHaveLength(failures);
  },
);
